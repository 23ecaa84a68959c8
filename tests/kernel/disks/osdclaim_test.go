//go:build umlguest

package disks

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// TestAnEncryptedOSDOnAClaim does what the pods of such an OSD do, one after the other.
func TestAnEncryptedOSDOnAClaim(t *testing.T) {
	l, ctx := &lab{t: t, dir: "/tmp/claim"}, t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l.mkdir(l.dir)
	file := l.dir + "/disk"
	l.back(file, spec{size: 2 << 30})
	attach := func() string { return strings.TrimSpace(l.run("losetup", "--find", "--show", file)) }
	first := attach()
	n := guestNode(t, first)
	a := osd.Attached{UUID: "00000000-0000-4000-8000-000000000002", FSID: n.FSID, Device: first, Paths: n.Paths, Run: n.Run}
	var err error
	a.ID, err = osd.Register(ctx, n.Cluster, osd.Request{UUID: a.UUID, Encrypt: true})
	must(err)
	luks := fetchKeys(t, n, a)
	if err := a.Format(ctx, true, false); !errors.Is(err, fault.Precondition) {
		t.Fatalf("formatted without a key: %v", err)
	}
	a.Key = storage.NewSecret(string(luks))
	must(a.Format(ctx, true, false))
	head := l.run("head", "-c", "20M", first)
	must(a.Format(ctx, true, false))
	if strings.Contains(head, "bluestore block device") || l.run("head", "-c", "20M", first) != head {
		t.Error("the store is not encrypted, or was created twice")
	}

	must(a.Open(ctx)) // this pod is killed, and the next one has another /dev and a larger volume under another name
	must(errors.Join(os.Remove(osd.DecryptedDevice(a.UUID)), os.Truncate(file, 3<<30)))
	a.Device = attach()
	must(a.Open(ctx))
	must(a.Expand(ctx, 3*storage.GiB))
	if d, err := disk.Inspect(osd.DecryptedDevice(a.UUID), n.FSID); err != nil || d.Contents[0].OSD.Size < 3000*storage.MiB {
		t.Errorf("the OSD has not grown: %+v, %v", d, err)
	}
	must(n.Daemons.Start(ctx, a.ID))
	must(awaitUp(ctx, n, a.UUID))
	if _, err := a.Unlock(ctx); err == nil {
		t.Error("a second pod has opened the running OSD")
	}
	must(n.Daemons.Stop(ctx, a.ID))
	l.run("ceph-bluestore-tool", "set-label-key", "--dev", osd.DecryptedDevice(a.UUID), "--key", "holdfast_release", "--value", "99")
	if err := a.Open(ctx); !errors.Is(err, fault.Precondition) {
		t.Errorf("an older Ceph may open the store: %v", err)
	}
	must(a.Close(ctx))
	for _, device := range []string{first, a.Device} {
		_, err := disk.Inspect(device, n.FSID) // fails while a mapping uses the device
		must(err)
	}
}

func awaitUp(ctx context.Context, n *osd.Node, uuid string) error {
	limited, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return wait.Until(limited, time.Second, func() (bool, error) {
		list, err := n.Standings(ctx, []string{uuid})
		return err == nil && list[0].Up, nil
	})
}

// fetchKeys writes the keyring of a registered OSD, and returns its LUKS key.
func fetchKeys(t *testing.T, n *osd.Node, a osd.Attached) []byte {
	t.Helper()
	ctx := t.Context()
	name := config.OSDRef(a.ID).Name()
	luks, err := n.Cluster.Mon(ctx, map[string]any{"prefix": "config-key get", "key": osd.EncryptionKeyName(a.UUID)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := n.Cluster.Mon(ctx, map[string]any{"prefix": "auth get-key", "entity": name}, nil)
	var user struct {
		Key string `json:"key"`
	}
	if err := errors.Join(err, json.Unmarshal(response, &user)); err != nil {
		t.Fatal(err)
	}
	keyring := config.EncodeKeyring(config.Entity{Name: name, Key: storage.NewSecret(user.Key)})
	if err := os.WriteFile(n.Paths.Keyring(name), keyring, 0o600); err != nil {
		t.Fatal(err)
	}
	return luks
}

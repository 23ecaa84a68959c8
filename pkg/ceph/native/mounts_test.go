package native_test

import (
	"crypto/rand"
	"errors"
	"net/netip"
	"path"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/files/filetree"
	"github.com/holdfast-storage/holdfast/pkg/storage"
	"github.com/holdfast-storage/holdfast/tests/realceph"
)

func TestTheClientsOfADirectoryAreFound(t *testing.T) {
	cluster, dialer := realceph.Need(t), native.NewDialer()
	t.Cleanup(dialer.Close)
	dial := func(as ceph.Credentials) ceph.Subvolumes {
		c, err := dialer.Dial(t.Context(), cluster.Entry.Endpoint(), as)
		fatal(t, err)
		return c.Subvolumes("cephfs", "csi")
	}
	key := storage.NewSecret(strings.TrimSpace(cluster.Tool(t, "ceph", "auth", "get-key", "client.admin")))
	group, name := dial(ceph.Credentials{User: "admin", Key: key}), "hf-mounted-"+rand.Text()
	fatal(t, group.Create(t.Context(), name, ceph.SubvolumeSpec{Size: storage.GiB, Mode: 0o777}))
	info, err := group.Info(t.Context(), name)
	fatal(t, err)
	for root, want := range map[string]int{info.Path: 1, path.Dir(info.Path): 0} {
		var hosts []string
		fatal(t, group.(filetree.Opener).WithFiles(t.Context(), root, func(filetree.Tree) (err error) {
			hosts, err = group.(filetree.MountFinder).MountedBy(t.Context(), info.Path)
			return err
		}))
		if _, err := netip.ParseAddr(strings.Join(hosts, " ")); len(hosts) != want || want > 0 && err != nil {
			t.Errorf("while %s is mounted, the clients are %q", root, hosts)
		}
	}
	node := cluster.Secrets(t)["NodeStageVolumeSecret"]
	limited := dial(ceph.Credentials{User: node["userID"], Key: storage.NewSecret(node["userKey"])})
	if _, err := limited.(filetree.MountFinder).MountedBy(t.Context(), info.Path); !errors.Is(err, fault.Denied) {
		t.Errorf("without the caps: %v", err)
	}
	fatal(t, group.Remove(t.Context(), name))
}

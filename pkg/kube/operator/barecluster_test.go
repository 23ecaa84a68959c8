package operator

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
)

// bareAddress is a loopback address that only this test uses, because a monitor in a pod has fixed ports.
const bareAddress = "127.78.33.1"

// bareCluster runs Ceph's daemons as their pods do, with OSDs in memory. It sets no option and creates no pool.
type bareCluster struct {
	t     *testing.T
	dir   string
	where daemon.Cluster
}

// start runs a monitor, a manager and three OSDs, and returns the administrator's connection.
func (b bareCluster) start(id identity.Identity) ceph.Cluster {
	t := b.t
	b.run(b.prepare(config.Ref{Kind: config.Mon, ID: "a"}, id.Keyring))
	to, as, err := id.Admin(b.where.Endpoints())
	if err != nil {
		t.Fatal(err)
	}
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	var c ceph.Cluster
	b.await("the monitor", func() (err error) {
		c, err = dialer.Dial(t.Context(), to, as)
		return err
	})
	b.run(b.prepare(identity.Managers(1)[0], id.Keyring))
	for osd := range 3 {
		b.startOSD(c, osd)
	}
	b.await("the OSDs", func() error {
		size, err := commands.RawCapacity(t.Context(), c)
		if err == nil && size < 11*storage.GiB {
			err = fmt.Errorf("they have %s", size)
		}
		return err
	})
	return c
}

// startOSD registers an OSD with the same command as the agent, so that Ceph chooses its caps.
func (b bareCluster) startOSD(c ceph.Cluster, id int) {
	t, ref, osdUUID := b.t, config.OSDRef(id), uuid.NewV4().String()
	key, err := config.NewKey(rand.Reader, time.Now(), config.AES)
	if err == nil {
		err = commands.OSDCreateWithKeys(t.Context(), c, osdUUID, nil, fmt.Appendf(nil, `{"cephx_secret": %q}`, key.Reveal()))
	}
	if err != nil {
		t.Fatal(err)
	}
	cmd := b.prepare(ref, config.EncodeKeyring(config.Entity{Name: ref.Name(), Key: key}))
	cmd.Args = append(cmd.Args, "--osd-objectstore=memstore", "--memstore-device-bytes=4294967296", "--osd-op-queue=wpq",
		"--public-addr="+bareAddress, "--cluster-addr="+bareAddress)
	mkfs := cmd
	mkfs.Args = slices.Concat(cmd.Args, []string{"--mkfs", "--osd-uuid", osdUUID})
	if _, err := (command.System{}).Run(t.Context(), mkfs); err != nil {
		t.Fatal(err)
	}
	b.run(cmd)
}

func (b bareCluster) prepare(ref config.Ref, keyring []byte) command.Cmd {
	c := daemon.Container{
		Ref: ref, Address: bareAddress, Node: "n1", Dir: filepath.Join(b.dir, ref.Name()), Keyring: filepath.Join(b.dir, ref.Name()+".keyring"),
		Cluster: b.where, Runner: command.System{},
	}
	if err := os.WriteFile(c.Keyring, keyring, 0o600); err != nil {
		b.t.Fatal(err)
	}
	cmd, err := c.Prepare(b.t.Context())
	if err != nil {
		b.t.Fatal(err)
	}
	return cmd
}

// run runs a daemon until the test ends.
func (b bareCluster) run(cmd command.Cmd) {
	log, err := os.CreateTemp(b.dir, "log")
	if err != nil {
		b.t.Fatal(err)
	}
	process, err := command.Start(cmd, log)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() {
		_ = process.Kill()
		_, _ = process.Wait()
		if text, _ := os.ReadFile(log.Name()); b.t.Failed() {
			b.t.Logf("%s:\n%s", cmd.Name, text[max(0, len(text)-1000):])
		}
		log.Close()
	})
}

// await retries until an attempt succeeds, as a reconciler does.
func (b bareCluster) await(what string, attempt func() error) {
	b.t.Helper()
	for start := time.Now(); ; time.Sleep(500 * time.Millisecond) {
		err := attempt()
		if err == nil {
			return
		}
		if time.Since(start) > 5*time.Minute {
			b.t.Fatalf("wait for %s: %v", what, err)
		}
	}
}

package rollout

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph/rawadmin"
	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
	"github.com/holdfast-storage/holdfast/tests/harness/tier"
)

func TestRealFuseClientTurnsEarlyRepliesOff(t *testing.T) {
	tier.System(t)
	c := realceph.Own(t, scratch.Dir(t, "replies"), "--osds", "1", "--osd-size", "2GiB", "--no-csi")
	areOff := func() bool {
		t.Helper()
		reached := rawadmin.Of(t, c)
		seen, err := (&admin.Observer{}).Observe(t.Context(), reached)
		if err == nil {
			err = (&Upkeep{}).protectFuseClients(t.Context(), Round{Ceph: reached, Seen: seen})
		}
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(c.Tool(t, "ceph", "config", "dump"), "mds_early_reply")
	}
	if areOff() {
		t.Fatal("the replies are off without a client")
	}
	dir := scratch.Dir(t, "fuse")
	defer os.Remove(dir)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	// It returns once the file system is mounted.
	if err := exec.CommandContext(t.Context(), "ceph-fuse", "--conf", filepath.Join(c.Dir, "ceph.conf"), dir).Run(); err != nil {
		t.Fatal(err)
	}
	if !areOff() {
		t.Error("the replies are on although ceph-fuse has mounted the file system")
	}
	if out, err := exec.CommandContext(t.Context(), "umount", dir).CombinedOutput(); err != nil {
		t.Errorf("umount: %v: %s", err, out)
	}
}

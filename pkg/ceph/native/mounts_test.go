package native_test

import (
	"crypto/rand"
	"errors"
	"net/netip"
	"path"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
	"github.com/holdfast-storage/holdfast/pkg/ceph/native"
	"github.com/holdfast-storage/holdfast/tests/harness/realceph"
)

func dialGroup(t *testing.T, as ceph.Credentials) ceph.Subvolumes {
	t.Helper()
	dialer := native.NewDialer()
	t.Cleanup(dialer.Close)
	c, err := dialer.Dial(t.Context(), realceph.Need(t).Entry.Endpoint(), as)
	fatal(t, err)
	return c.Subvolumes("cephfs", "csi")
}

// subvolumeOfAdmin returns a new subvolume, which the test must remove.
func subvolumeOfAdmin(t *testing.T) (group ceph.Subvolumes, name, dir string) {
	t.Helper()
	key := storage.NewSecret(strings.TrimSpace(realceph.Need(t).Tool(t, "ceph", "auth", "get-key", "client.admin")))
	group, name = dialGroup(t, ceph.Credentials{User: "admin", Key: key}), "hf-mounted-"+rand.Text()
	dir, err := group.Create(t.Context(), name, gibibyte)
	fatal(t, err)
	return group, name, dir
}

func TestTheClientsOfADirectoryAreFound(t *testing.T) {
	group, name, dir := subvolumeOfAdmin(t)
	for root, want := range map[string]int{dir: 1, path.Dir(dir): 0} {
		var hosts []string
		fatal(t, group.(filetree.Opener).WithFiles(t.Context(), root, func(filetree.Tree) (err error) {
			hosts, err = group.(filetree.MountFinder).MountedBy(t.Context(), dir)
			return err
		}))
		if _, err := netip.ParseAddr(strings.Join(hosts, " ")); len(hosts) != want || want > 0 && err != nil {
			t.Errorf("while %s is mounted, the clients are %q", root, hosts)
		}
	}
	node := realceph.Need(t).Secrets(t)["NodeStageVolumeSecret"]
	limited := dialGroup(t, ceph.Credentials{User: node["userID"], Key: storage.NewSecret(node["userKey"])})
	if _, err := limited.(filetree.MountFinder).MountedBy(t.Context(), dir); !errors.Is(err, fault.Denied) {
		t.Errorf("without the caps: %v", err)
	}
	fatal(t, group.Remove(t.Context(), name))
}

func TestTheDeletionOfASnapshotThatIsBeingReadIsNoticed(t *testing.T) {
	group, name, dir := subvolumeOfAdmin(t)
	root := "/" + path.Base(dir)
	fatal(t, group.(filetree.Opener).WithFiles(t.Context(), path.Dir(dir), func(tree filetree.Tree) error {
		for _, snapshot := range []string{"a", "b"} {
			if err := errors.Join(
				tree.Create(root+"/link", filetree.Entry{Mode: filetree.Symlink}, snapshot), tree.Sync(),
				group.EnsureSnapshot(t.Context(), name, snapshot), tree.Remove(root+"/link", false),
			); err != nil {
				return err
			}
		}
		for _, snapshot := range []string{"a", "b", "a"} {
			if target, err := tree.Readlink("/.snap/" + snapshot + root + "/link"); target != snapshot {
				t.Errorf("snapshot %s has a link to %q: %v", snapshot, target, err)
			}
		}
		if err := errors.Join(tree.CheckSnapshots(), group.RemoveSnapshot(t.Context(), name, "a")); err != nil {
			return err
		}
		if err := tree.CheckSnapshots(); !errors.Is(err, fault.NotFound) {
			t.Errorf("after the deletion: %v", err)
		}
		return nil
	}))
	fatal(t, errors.Join(group.RemoveSnapshot(t.Context(), name, "b"), group.Remove(t.Context(), name)))
}

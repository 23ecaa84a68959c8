package single

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/tests/harness/scratch"
)

// TestADataDirectoryWithSeveralNames starts a cluster through a symbolic link, and uses it through its real path and a bind mount.
func TestADataDirectoryWithSeveralNames(t *testing.T) {
	c := &onDisks{cluster: newCluster(t)}
	root := scratch.Dir(t, "n")
	in := func(name string) string { return filepath.Join(root, name) }
	named := func(name string) *cluster { return &cluster{t: t, dir: in(name), holdfast: c.holdfast} }
	t.Cleanup(func() {
		_, _ = c.run("down", "--wipe", "--yes", "--force")
		_ = unix.Unmount(in("bound"), unix.MNT_DETACH)
		c.ok(os.RemoveAll(root))
	})
	c.ok(errors.Join(os.RemoveAll(c.dir), os.MkdirAll(in("points/block"), 0o755), os.Symlink(in("real"), c.dir),
		os.Symlink(in("points"), in("linked")), os.Symlink("points/block", in("block"))))
	c.refused([]string{"is a symbolic link to"}, "up")
	named("a;b").refused([]string{"nothing was created"}, "up")
	if _, err := os.Lstat(in("a;b")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the refused directory: %v", err)
	}
	c.ok(errors.Join(os.Mkdir(in("real"), 0o755), os.Mkdir(in("bound"), 0o755), unix.Mount(in("real"), in("bound"), "", unix.MS_BIND, "")))

	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	c.must("volume", "create", "block", "--size", "320MiB")
	c.must("volume", "create", "files", "--type", "cephfs")
	named("bound").must("volume", "mount", "block", in("block"))
	named("real").must("volume", "mount", "files", in("linked/files"))
	c.must("volume", "mount", "files", in("points/files")) // the same mount point
	c.refused([]string{"in the data directory"}, "keys", "export", in("bound/copy"))
	points := []string{in("points/block"), in("points/files")}
	for _, point := range points {
		c.ok(os.WriteFile(filepath.Join(point, "last"), []byte("letter"), 0o600))
	}
	c.refused(points, "down")
	c.kill(func(line string) bool { return strings.Contains(line, "holdfastd standalone") })
	named("bound").refused(points, "down")
	named("real").must("down", "--force")
	c.ok(unix.Unmount(in("bound"), 0))
	if mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(root)); err != nil || len(mounts) > 0 || len(c.left()) > 0 {
		t.Fatalf("after the stop: %d mounts, processes %v, %v", len(mounts), c.left(), err)
	}

	c.ok(errors.Join(os.Rename(in("real"), in("moved")), os.Remove(c.dir), os.Symlink(in("moved"), c.dir)))
	c.must("up")
	c.await("the moved cluster is healthy", healthy)
	for _, point := range points {
		if text, err := os.ReadFile(filepath.Join(point, "last")); string(text) != "letter" {
			t.Errorf("the last file in %s: %q, %v", point, text, err)
		}
	}
	c.must("volume", "umount", "block", in("points/block"))
	c.must("volume", "umount", "files", in("points/files"))
	c.must("down", "--wipe", "--yes")
	if entries, err := os.ReadDir(c.dir); err != nil || len(entries) > 0 {
		t.Errorf("the link must still lead to the empty directory: %v, %v", entries, err)
	}
}

package single

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// TestVolumesKeepTheirDataAfterARestart is Holdfast's main job: volumes are created, written and expanded, and read after `down` and `up`.
func TestVolumesKeepTheirDataAfterARestart(t *testing.T) {
	const before, after = 320 << 20, 640 << 20
	base := t.TempDir() // before the cluster, so that the volumes are unmounted before this directory is removed
	c := mounted{cluster: newCluster(t)}
	c.must("up", "--osds", "1", "--osd-size", "2GiB")
	written := map[string]string{}
	for i, kind := range []string{"rbd", "cephfs"} {
		dir, data := filepath.Join(base, kind), make([]byte, 5<<20) // more than one RADOS object
		_, _ = rand.NewChaCha8([32]byte{byte(i)}).Read(data)
		c.must("volume", "create", kind, "--type", kind, "--size", "320MiB")
		c.must("volume", "mount", kind, dir)
		c.write(dir, string(data))
		c.must("volume", "expand", kind, "640MiB")
		written[dir] = string(data)
	}
	c.must("down", "--force")
	if left := c.left(); len(left) > 0 {
		t.Fatalf("still running: %v", left)
	}
	for dir := range written {
		if _, err := os.Stat(filepath.Join(dir, "file")); !os.IsNotExist(err) {
			t.Fatalf("the file in %s is not on the volume: %v", dir, err)
		}
	}
	c.must("up")
	requireHealthy(t, c.cluster)
	for dir, want := range written {
		if got, err := os.ReadFile(filepath.Join(dir, "file")); err != nil || string(got) != want {
			t.Errorf("the file in %s differs: %d of %d bytes, %v", dir, len(got), len(want), err)
		}
		var fs unix.Statfs_t
		if err := unix.Statfs(dir, &fs); err != nil {
			t.Fatal(err)
		}
		if size := int64(fs.Blocks) * fs.Frsize; size <= before || size > after {
			t.Errorf("the file system at %s has %d bytes after its expansion from %d to %d", dir, size, before, after)
		}
	}
}

package holdfast

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/upgrade/holdfast/released"
)

// TestMountsOfTheReleasedVersionAreRestored stops the released cluster with mounted volumes, as a shutdown does.
func TestMountsOfTheReleasedVersionAreRestored(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, released.Third)
	c.up(c.released, "--osds", "1", "--osd-size", "2GiB")
	c.create(c.released, kinds())
	flags, files := map[string][]string{"xfs": {"--read-only"}, "raw": {"--block"}}, map[string]string{}
	for _, vol := range kinds() {
		path := filepath.Join(c.dir+"-mounts", vol.name)
		c.holdfast(c.released, append([]string{"volume", "mount", vol.name, path}, flags[vol.name]...)...)
		files[vol.name] = vol.contentPath(path)
	}
	c.holdfast(c.released, "down", "--force")
	if _, err := os.Stat(files["disk"]); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the volume is still mounted: %v", err)
	}

	c.up(c.today)
	for _, vol := range kinds() {
		if got, err := os.ReadFile(files[vol.name]); err != nil || !bytes.HasPrefix(got, content(vol.holds)) {
			t.Errorf("volume %s is not mounted with its content: %v", vol.name, err)
		}
	}
	for name, want := range map[string]error{"disk": nil, "files": nil, "xfs": syscall.EROFS} {
		if err := os.WriteFile(files[name]+".new", nil, 0o600); !errors.Is(err, want) {
			t.Errorf("a write to volume %s: got %v, want %v", name, err, want)
		}
	}
	for _, vol := range kinds() {
		c.holdfast(c.today, "volume", "umount", vol.name)
	}
	if err := os.RemoveAll(c.dir + "-mounts"); err != nil {
		t.Errorf("a mount point is still immutable: %v", err)
	}
}

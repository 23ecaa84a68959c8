package machinecmd

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

func TestWipeKnowsWhetherDataStaysOnDisks(t *testing.T) {
	paths := config.Paths{Dir: filepath.Join(t.TempDir(), "a[1]")}
	for id := range 2 {
		if err := os.MkdirAll(paths.Data(config.OSDRef(id)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(paths.Block(0), nil, 0o600); err != nil || hasOSDsOnDisks(paths.Dir) {
		t.Errorf("an OSD in a file counts as a disk: %v", err)
	}
	if err := os.Symlink("/dev/null", paths.Block(1)); err != nil || !hasOSDsOnDisks(paths.Dir) {
		t.Errorf("an OSD on a disk was not found: %v", err)
	}
}

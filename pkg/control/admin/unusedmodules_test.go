package admin

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestOnlyAnInstalledModuleThatWasSkippedNeedsARestart(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"stats", "nfs", "iostat", "rook"} {
		module := filepath.Join(dir, name)
		if err := errors.Join(os.Mkdir(module, 0o700), os.WriteFile(filepath.Join(module, "module.py"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	modules := commands.Modules{Enabled: []string{"stats", "nfs", "iostat", "restful"}, Available: []commands.Module{{Name: "nfs"}}}
	if got := SkippedModules(modules, dir); !slices.Equal(got, []string{"stats"}) {
		t.Errorf("got %v", got)
	}
}

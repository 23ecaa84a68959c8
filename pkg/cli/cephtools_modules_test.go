package cli

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

func TestOnlySkippedModulesAreForced(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"stats/module.py": {}, "own/module.py": {}, "alerts/module.py": {}}); err != nil {
		t.Fatal(err)
	}
	loaded := func() ([]cephadmin.Module, error) { return []cephadmin.Module{{Name: "alerts"}}, nil }
	for line, added := range map[string]string{
		"mgr module enable stats": " --force", "mgr module enable stats --force": "", "mgr module disable stats": "",
		"mgr module enable dashboard": "", "mgr module enable own": "", "mgr module enable": "",
		"config set mgr mgr/stats/log_level info": " --force", "config set mgr mgr/own/port 1": "", "config get mgr mgr/stats/log_level": "",
		"mgr module enable alerts": "", "config set mgr mgr/alerts/mistyped 1": "",
	} {
		if got, err := forceSkippedModule(strings.Fields(line), dir, loaded); strings.Join(got, " ") != line+added {
			t.Errorf("%s became %s: %v", line, got, err)
		}
	}
}

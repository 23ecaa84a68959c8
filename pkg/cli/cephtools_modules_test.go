package cli

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestOnlySkippedModulesAreForced(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{"stats/module.py": {}, "own/module.py": {}, "alerts/module.py": {}}); err != nil {
		t.Fatal(err)
	}
	isSkipped := func(name string) bool { return name != "alerts" }
	for line, added := range map[string]string{
		"mgr module enable stats": " --force", "mgr module enable stats --force": "", "mgr module disable stats": "",
		"mgr module enable dashboard": "", "mgr module enable own": "", "mgr module enable": "",
		"config set mgr mgr/stats/log_level info": " --force", "config set mgr mgr/own/port 1": "", "config get mgr mgr/stats/log_level": "",
		"mgr module enable alerts": " --force", "config set mgr mgr/alerts/mistyped 1": "",
	} {
		if got := strings.Join(forceSkippedModule(strings.Fields(line), dir, isSkipped), " "); got != line+added {
			t.Errorf("%s became %s", line, got)
		}
	}
}

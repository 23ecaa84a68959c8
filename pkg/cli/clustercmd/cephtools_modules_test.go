package clustercmd

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func TestModulesAreForcedOnlyIfSkipped(t *testing.T) {
	dir := t.TempDir()
	installed := fstest.MapFS{"stats/module.py": {}, "own/module.py": {}, "alerts/module.py": {}, "influx/module.py": {}}
	if err := os.CopyFS(dir, installed); err != nil {
		t.Fatal(err)
	}
	loaded := func() ([]commands.Module, error) {
		return []commands.Module{{Name: "alerts", CanRun: true}, {Name: "influx", Error: "influxdb is not installed"}}, nil
	}
	for line, added := range map[string]string{
		"mgr module enable stats": " --force", "mgr module enable stats --force": "", "mgr module disable stats": "",
		"mgr module enable dashboard": "", "mgr module enable own": "", "mgr module enable": "",
		"config set mgr mgr/stats/log_level info": " --force", "config set mgr mgr/own/port 1": "", "config get mgr mgr/stats/log_level": "",
		"mgr module enable alerts": " --force", "config set mgr mgr/alerts/mistyped 1": "", "mgr module enable influx": "",
	} {
		if got := strings.Join(forceSkippedModule(strings.Fields(line), dir, loaded), " "); got != line+added {
			t.Errorf("%s became %s", line, got)
		}
	}
}

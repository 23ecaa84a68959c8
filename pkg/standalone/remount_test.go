package standalone

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

func TestAStartupReportsTheVolumesThatAreNotMountedYet(t *testing.T) {
	c := newScene(t)
	c.s.phase = localapi.StateStarting
	checks := func() []localapi.Check {
		var f facts
		f.readMachine(t.Context(), c.s)
		return f.volumeChecks()
	}
	if got := checks(); len(got) > 0 {
		t.Errorf("the first startup reports %v", got)
	}
	c.must(os.WriteFile(filepath.Join(c.s.csiDir(), "secrets.yaml"), []byte("{}"), 0o600))
	for name, target := range map[string]string{"mounted": "/", "data": c.s.dir + "/data"} {
		dir, record := filepath.Join(c.s.dir, "mounts", name), `{"id": "1", "name": "`+name+`", "targets": ["`+target+`"]}`
		c.must(errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "mounts.json"), []byte(record), 0o600)))
	}
	want := localapi.Check{
		Code: string(codes.VolumeDown), Severity: localapi.HealthWarn, Action: "wait until the startup has finished",
		Message: `volume "data": not mounted at ` + c.s.dir + "/data yet",
	}
	if got := checks(); !slices.Equal(got, []localapi.Check{want}) {
		t.Errorf("got %v, want %v", got, want)
	}
}

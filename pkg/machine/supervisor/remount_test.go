package supervisor

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

func TestStartupReportsTheVolumesThatAreNotMountedYet(t *testing.T) {
	c := newScene(t)
	c.s.life.Phase = statusapi.StateStarting
	checks := func() []health.Check {
		var f verdict.Facts
		c.s.readMachine(t.Context(), &f)
		return f.VolumeChecks()
	}
	if got := checks(); len(got) > 0 {
		t.Errorf("the first startup reports %v", got)
	}
	c.must(os.WriteFile(filepath.Join(c.s.in.CSIDir(), "secrets.yaml"), []byte("{}"), 0o600))
	// "/" stands for a mount point that has a file system: that of the volume if it is also the staging path, and otherwise a foreign one.
	for name, target := range map[string]string{"mounted": "/", "covered": "/", "data": c.s.in.Dir + "/data"} {
		dir, record := filepath.Join(c.s.in.Dir, "mounts", name), `{"id": "`+name+`", "name": "`+name+`", "targets": ["`+target+`"]}`
		c.must(errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "mounts.json"), []byte(record), 0o600)))
	}
	c.must(os.Symlink("/", filepath.Join(c.s.in.Dir, "mounts", "mounted", "stage")))
	pending := func(name, message string) health.Check {
		return health.Check{
			Code: string(codes.VolumeDown), Severity: health.Warn, Action: "wait until the startup has finished", Message: message,
			Subjects: []string{"volume " + name},
		}
	}
	want := []health.Check{
		pending("covered", `volume "covered": not mounted at / yet`), pending("data", `volume "data": not mounted at `+c.s.in.Dir+"/data yet"),
	}
	if got := checks(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}

	values := make(chan prometheus.Metric, 10)
	c.s.reportProbes(values)
	close(values)
	unmounted := 0
	for m := range values {
		var value dto.Metric
		c.must(m.Write(&value))
		if m.Desc() == volumeMounted && value.GetGauge().GetValue() == 0 {
			unmounted++
		}
	}
	if unmounted != len(want) {
		t.Errorf("holdfast_volume_mounted is 0 for %d volumes, want %d", unmounted, len(want))
	}
}

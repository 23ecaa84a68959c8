package supervisor

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

func TestFullSystemDiskComesBeforeTheSilentMonitors(t *testing.T) {
	full := func(string) (storage.Bytes, error) { return storage.MiB, nil }
	measured := (&observer{in: &installation.Installation{}, freeSpace: full}).withFreeSpace(verdict.Observation{})
	r := verdict.Facts{Observed: measured, Dir: "/data", Daemons: []statusapi.Daemon{{Name: "mon.a"}}, Looping: []string{"mon.a"}}.Report()
	if r.Checks[0].Code != string(codes.HostFull) || r.Checks[1].Code != string(codes.MonUnreachable) ||
		r.Checks[1].Action != r.Checks[0].Action || r.Verdict.Next != r.Checks[0].Action {
		t.Errorf("%+v", r)
	}
}

package verdict

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func TestHealthIsNotOKWithoutProof(t *testing.T) {
	for _, probe := range []health.Probe{health.ProbeMissing, health.ProbeFailed, health.ProbeRead} {
		for _, state := range []string{statusapi.StateStarting, statusapi.StateUp} {
			f := Facts{Observed: look(t, 3, `{}`, map[string]int{"active+clean": 8}), Probe: probe, State: state}
			if got := f.Report().Health; got == health.OK {
				t.Errorf("%s with the probe %s while the cluster is %s", got, probe, state)
			}
		}
	}
	first := Facts{Observed: look(t, 0, `{}`, nil), State: statusapi.StateStarting}
	first.Observed.OSDMap.Pools = nil
	if first.Report().Health == health.OK {
		t.Error("HEALTH_OK during the first start, before the cluster has pools")
	}
}

func TestRecoveryIsPromisedOnlyWithADiskToRecoverTo(t *testing.T) {
	degraded := `{"checks":{"PG_DEGRADED":{"severity":"HEALTH_WARN"}}}`
	for _, c := range []struct {
		up          int
		state, want string
	}{
		{2, "active+undersized+degraded", "Ceph cannot restore"}, {3, "active+undersized+degraded", "Ceph finds no OSD"},
		{3, "active+undersized+degraded+remapped+backfilling", "Ceph restores"},
	} {
		f := Facts{Observed: look(t, c.up, degraded, map[string]int{c.state: 8}), State: statusapi.StateUp}
		if next := f.Report().Verdict.Next; !strings.HasPrefix(next, c.want) {
			t.Errorf("%d OSDs are up, and the PGs are %s: %s", c.up, c.state, next)
		}
		f.State = statusapi.StateStarting
		if next := f.Report().Verdict.Next; strings.Contains(next, "Ceph cannot restore") || strings.Contains(next, "Ceph finds no OSD") {
			t.Errorf("during a start, %d OSDs are up, and the PGs are %s: %s", c.up, c.state, next)
		}
	}
}

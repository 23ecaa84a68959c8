package admin

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// withoutM2 returns the evidence of three hosts, of which m2 is in maintenance.
func withoutM2(t *testing.T, state pgstate.State) Evidence {
	t.Helper()
	s := Snapshot{At: time.Now(), Copies: Copies{Hosts: map[int]string{0: "m1", 1: "m2", 2: "m3"}}}
	s.OSDMap.OSDs = []commands.OSD{{Up: 1, In: 1, UpFrom: 5}, {ID: 1, In: 1, UpFrom: 5}, {ID: 2, Up: 1, In: 1, UpFrom: 5}}
	s.OSDMap.Pools, s.OSDMap.NodeFlags = []commands.Pool{{Name: "rbd", Size: 3, MinSize: 2}}, map[string][]string{"m2": {"noout"}}
	s.Status.MgrMap.Available, s.Status.PGMap.ByState = true, []commands.PGCount{{State: state, Count: 8}}
	var checks []string
	for _, name := range []string{"MON_DOWN", "OSD_DOWN", "OSD_HOST_DOWN", "OSD_FLAGS", "PG_DEGRADED"} {
		checks = append(checks, `"`+name+`": {"severity": "HEALTH_WARN"}`)
	}
	if err := json.Unmarshal([]byte(`{"checks": {`+strings.Join(checks, ",")+`}}`), &s.Status.Health); err != nil {
		t.Fatal(err)
	}
	return Evidence{Snapshot: s, Absent: []string{"m2"}, Maintenance: Maintenance{Hosts: []string{"m2"}, AllMissingMonitors: true}}
}

func TestAMaintenanceHidesOnlyTheWarningsThatItCauses(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*Evidence)
		want   []string
	}{
		"nothing else":           {func(*Evidence) {}, nil},
		"another monitor is out": {func(e *Evidence) { e.Maintenance.AllMissingMonitors = false }, []string{"MON_DOWN"}},
		"another flag is set":    {func(e *Evidence) { e.Snapshot.OSDMap.OSDs[0].State = []string{"nodown"} }, []string{"OSD_FLAGS"}},
		"another OSD is down": {
			func(e *Evidence) { e.Snapshot.OSDMap.OSDs[0].Up = 0 }, []string{"OSD_DOWN", "OSD_FLAGS", "OSD_HOST_DOWN", "PG_DEGRADED"},
		},
	} {
		e := withoutM2(t, "active+undersized+degraded")
		test.change(&e)
		var got []string
		for _, c := range e.Report().Checks {
			got = append(got, c.Ceph)
			if strings.Contains(c.Action, "add a disk") {
				t.Errorf("%s: %s advises %q", name, c.Ceph, c.Action)
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}

func TestAMaintenanceHidesTheLastSlowOpsOfItsMonitor(t *testing.T) {
	e := withoutM2(t, "active+undersized+degraded")
	e.Snapshot.Status.Quorum = []string{"a", "c"}
	for daemons, want := range map[string]bool{
		"mon.b has": true, "mon.a has": false, "daemons [mon.a,mon.b] have": false, "daemons [osd.0,mon.b] have": false, "osd.0 has": false,
	} {
		c := health.Check{Ceph: "SLOW_OPS", Message: "1 slow ops, oldest one blocked for 31 sec, " + daemons + " slow ops"}
		if got := e.Maintenance.explains(e.Snapshot, c); got != want {
			t.Errorf("%s: got %t", daemons, got)
		}
	}
}

func TestUnavailableDataIsAnError(t *testing.T) {
	for state, isError := range map[pgstate.State]bool{
		"undersized+degraded+peered": true, "down": true, "stale+active+clean": false, "peering": false, "active+undersized": false,
	} {
		e := withoutM2(t, state)
		if got := e.Report().Health; (got == health.Err) != isError {
			t.Errorf("%s: %s", state, got)
		}
		e.Starting = true
		if e.Report().Health == health.Err {
			t.Errorf("%s is an error during the start", state)
		}
	}
}

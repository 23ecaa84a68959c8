package verdict

import (
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// look builds an observation of three OSDs, of which some are up, from pairs of a PG state and a count.
func look(t *testing.T, up int, health string, pgs map[string]int) Observation {
	t.Helper()
	seen := Observation{Snapshot: admin.Snapshot{At: time.Now()}, HostFree: 100 * storage.GiB, KnowsHostFree: true}
	seen.Status.MgrMap.Available = true
	if err := json.Unmarshal([]byte(health), &seen.Status.Health); err != nil {
		t.Fatal(err)
	}
	for state, count := range pgs {
		seen.Status.PGMap.ByState = append(seen.Status.PGMap.ByState, commands.PGCount{State: pgstate.State(state), Count: count})
		seen.Status.PGMap.PGs += count
	}
	osds, _ := json.Marshal(map[string]any{"pools": []map[string]any{{"size": 3, "min_size": 2}}})
	if err := json.Unmarshal(osds, &seen.OSDMap); err != nil {
		t.Fatal(err)
	}
	for id := range 3 {
		osd := installation.OSDEntry{ID: id, In: 1, UpFrom: 1}
		if id < up {
			osd.Up = 1
		}
		seen.OSDMap.OSDs = append(seen.OSDMap.OSDs, osd)
	}
	return seen
}

// single reduces the observation's pool to one copy.
func single(seen Observation) Observation {
	seen.OSDMap.Pools[0].Size, seen.OSDMap.Pools[0].MinSize = 1, 1
	return seen
}

func lagging(seen Observation) Observation {
	seen.Copies.Raises = []placement.Raise{{Pool: "rbd", OSDs: 3, Hosts: 1, From: placement.Copies{Size: 1}, To: placement.Copies{Size: 3}}}
	return seen
}

func TestVerdict(t *testing.T) {
	const ok = `{"status":"HEALTH_OK"}`
	const (
		warn  = "HEALTH_WARN"
		muted = `{"status":"HEALTH_OK","checks":{"MON_CLOCK_SKEW":{"severity":"HEALTH_WARN","muted":true}}}`
	)
	oldKeys := func(severity string) string {
		return `{"status":"` + severity + `","checks":{"AUTH_INSECURE_CLIENT_KEY_TYPE":{"severity":"` + severity +
			`","summary":{"message":"1 auth client entities"}}}}`
	}
	osdDown := `{"status":"HEALTH_WARN","checks":{"OSD_DOWN":{"severity":"HEALTH_WARN","summary":{"message":"1 osds down"}}}}`
	cases := []struct {
		name                        string
		facts                       Facts
		health, data, writes, spare string
		code                        string // a check that must be present; empty: no checks at all
	}{
		{
			"all is well", Facts{Observed: look(t, 3, ok, map[string]int{"active+clean": 8, "active+clean+scrubbing": 1})},
			"HEALTH_OK", "safe", "work", "2 more OSDs without losing data; writes continue with up to 1 down", "",
		},
		{
			"one OSD is down", Facts{Observed: look(t, 2, osdDown, map[string]int{"active+undersized+degraded": 9})},
			"HEALTH_WARN", "present, with reduced redundancy", "work", "1 more OSD without losing data, but writes stop", "HF-OSD-DOWN",
		},
		{
			"two OSDs are down", Facts{Observed: look(t, 1, osdDown, map[string]int{"undersized+degraded+peered": 9})},
			"HEALTH_WARN", "present", "blocked: none of 9", "none", "HF-OSD-DOWN",
		},
		{
			"the monitors never answered", Facts{Err: errors.New("no route")},
			"HEALTH_UNKNOWN", "unknown", "unknown", "unknown", "HF-MON-UNREACHABLE",
		},
		{
			"a daemon crashes again and again", Facts{
				Observed: look(t, 3, ok, map[string]int{"active+clean": 1}),
				Daemons:  []statusapi.Daemon{{Name: "csi", State: statusapi.DaemonBackoff, Restarts: 4}}, Looping: []string{"csi"},
			},
			"HEALTH_WARN", "safe", "work", "2 more", "HF-DAEMON-CRASHLOOP",
		},
		{
			"the address is lost, but a test write gets through", Facts{
				Observed: look(t, 3, ok, map[string]int{"active+clean": 1}), LostAddress: "192.0.2.1",
			},
			"HEALTH_ERR", "safe", "unknown", "2 more", "HF-ADDRESS-LOST",
		},
		{
			"there is one copy of everything", Facts{Observed: single(look(t, 3, ok, map[string]int{"active+clean": 1}))},
			"HEALTH_OK", "not safe: there is one copy", "work", "none", "HF-NO-REDUNDANCY",
		},
		{
			"there could be more copies", Facts{Observed: lagging(look(t, 3, ok, map[string]int{"active+clean": 1}))},
			"HEALTH_OK", "safe", "work", "2 more", "HF-COPIES-FEW",
		},
		{
			"the nodes' key is of the old type", Facts{Observed: look(t, 3, oldKeys(warn), map[string]int{"active+clean": 1})},
			"HEALTH_OK", "safe", "work", "2 more", "HF-KEYS-OLD",
		},
		{
			"the daemons' keys are of the old type, after an upgrade", Facts{
				Observed: look(t, 3, oldKeys("HEALTH_ERR"), map[string]int{"active+clean": 1}),
			},
			"HEALTH_WARN", "safe", "work", "2 more", "HF-KEYS-OLD",
		},
		{
			"the keys could not be checked after a rescue", Facts{
				Observed: look(t, 3, ok, map[string]int{"active+clean": 1}), LockedErr: errors.New("cannot list all volumes"),
			},
			"HEALTH_OK", "safe", "work", "2 more", "HF-KEYS-MISSING",
		},
		{
			"a person has muted a warning", Facts{Observed: look(t, 3, muted, map[string]int{"active+clean": 1})},
			"HEALTH_OK", "safe", "work", "2 more", "HF-CEPH-OTHER",
		},
	}
	for _, test := range cases {
		t.Run(test.name, func(t *testing.T) {
			report := test.facts.Report()
			checks, v := report.Checks, report.Verdict
			if got := string(report.Health); got != test.health {
				t.Errorf("health %s, want %s", got, test.health)
			}
			for what, pair := range map[string][2]string{
				"data": {v.Data, test.data}, "writes": {v.Writes, test.writes}, "spare": {v.Spare, test.spare},
			} {
				if !strings.HasPrefix(pair[0], pair[1]) {
					t.Errorf("%s: %q, want %q", what, pair[0], pair[1])
				}
			}
			if test.code == "" && (len(checks) > 0 || v.Next != "") {
				t.Errorf("unexpected checks %+v, next %q", checks, v.Next)
			}
			found := test.code == ""
			for _, c := range checks {
				found = found || c.Code == test.code
			}
			if !found {
				t.Errorf("no %s in %+v", test.code, checks)
			}
		})
	}
}

// onMachines puts each of the observation's OSDs on its own machine. The machines have the given states.
func onMachines(seen Observation, states ...string) Facts {
	f := Facts{Observed: seen, Machines: &statusapi.Machines{}}
	f.Observed.Copies.Hosts = map[int]string{}
	for i, state := range states {
		name := "m" + strconv.Itoa(i+1)
		f.Observed.Copies.Hosts[i] = name
		f.Machines.List = append(f.Machines.List, statusapi.Machine{Name: name, State: state})
	}
	return f
}

func TestVerdictDoesNotCountOnAnAbsentMachine(t *testing.T) {
	const up = statusapi.MachineUp
	for _, c := range []struct {
		osdsUp                  int
		pgs, third, data, spare string
	}{
		{3, "active+clean", up, "safe", "2 more"},
		{3, "active+clean", statusapi.MachineDown, "unknown", "unknown"},
		{2, "active+clean", statusapi.MachineMaintenance, "unknown", "1 more"},
		{2, "active+undersized+degraded", statusapi.MachineDown, "present", "1 more"},
	} {
		v := onMachines(look(t, c.osdsUp, `{"status":"HEALTH_OK"}`, map[string]int{c.pgs: 1}), up, up, c.third).Report().Verdict
		if !strings.HasPrefix(v.Data, c.data) || !strings.HasPrefix(v.Spare, c.spare) || (v.Writes == "work") != (c.spare != "unknown") {
			t.Errorf("%+v: %+v", c, v)
		}
	}
}

func TestOldNewsIsNeverGreen(t *testing.T) {
	f := Facts{Observed: look(t, 3, `{"status":"HEALTH_OK"}`, map[string]int{"active+clean": 1})}
	f.Observed.At = time.Now().Add(-time.Minute)
	if got := f.Report().Health; got != health.Unknown {
		t.Errorf("health %s of an observation one minute old", got)
	}
}

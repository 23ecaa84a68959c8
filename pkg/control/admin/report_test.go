package admin

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

func TestTheAdviceSaysWhenRecoveryHasStopped(t *testing.T) {
	const stopped, running = "active+undersized+degraded", "active+undersized+degraded+remapped+backfilling"
	for name, test := range map[string]struct {
		state      string
		in         int // of the OSD that is down
		weightless []int
		flag       string
		want       string
	}{
		"the OSD may return":      {stopped, 1, nil, "", ""},
		"recovery is running":     {running, 0, nil, "", ""},
		"no OSD fits":             {stopped, 0, nil, "", "add a disk to a host"},
		"no PG is active":         {"undersized+degraded+peered", 0, nil, "", "add a disk to a host"},
		"a new OSD waits":         {stopped, 0, []int{3}, "", "holdfast plan list"},
		"recovery is off":         {running, 0, nil, "norecover", "`ceph osd unset norecover`"},
		"off, and an OSD is down": {running, 1, nil, "norecover", "`ceph osd unset norecover`"},
		"backfill is off":         {running, 0, nil, "nobackfill", "`ceph osd unset nobackfill`"},
		"no backfill is needed":   {"active+recovering+degraded", 0, nil, "nobackfill", ""},
		"a flag is not the cause": {stopped, 0, nil, "norecover", "add a disk to a host"},
	} {
		s := Snapshot{Copies: Copies{Weightless: test.weightless}}
		s.OSDMap.Pools, s.OSDMap.Flags = []commands.Pool{{Size: 3}}, []string{test.flag}
		s.OSDMap.OSDs = []commands.OSD{{In: test.in, UpFrom: 1}, {ID: 1, Up: 1, In: 1}, {ID: 2, Up: 1, In: 1}, {ID: 3, Up: 1, In: 1}}
		if err := json.Unmarshal([]byte(`[{"state_name": "`+test.state+`", "count": 1}]`), &s.Status.PGMap.ByState); err != nil {
			t.Fatal(err)
		}
		if got := s.whyNoRecovery(); !strings.Contains(got, test.want) || test.want == "" && got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestSlowHeartbeatsHaveTheirOwnAdviceAndHideNoOtherWarning(t *testing.T) {
	var e Evidence
	const checks = `{"OSD_SLOW_PING_TIME_BACK": {"severity": "HEALTH_WARN"}, "PG_DEGRADED": {"severity": "HEALTH_WARN"}}`
	if err := json.Unmarshal([]byte(checks), &e.Snapshot.Status.Health.Checks); err != nil {
		t.Fatal(err)
	}
	got := e.cephChecks()
	if len(got) != 2 || !strings.Contains(got[0].Action, "clears within 15 minutes") || nextStep(got) != got[1].Action {
		t.Errorf("got %+v", got)
	}
}

func TestASelfClearingWarningHidesNoOtherNextStep(t *testing.T) {
	loop := health.Check{Severity: health.Warn, Action: "wait", SelfClearing: true}
	mount := health.Check{Severity: health.Warn, Action: "unmount"}
	other := health.Check{Severity: health.Warn, Action: "another step"}
	note := health.Check{Severity: health.Info, Action: "a note"}
	for want, checks := range map[string][]health.Check{"unmount": {loop, mount, other}, "wait": {note, loop, note}, "": {note}} {
		if got := nextStep(checks); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAClusterWhoseOSDsHaveNeverStartedIsNotHealthy(t *testing.T) {
	e := Evidence{Snapshot: Snapshot{At: time.Now()}}
	e.Snapshot.OSDMap.OSDs = []commands.OSD{{In: 1}, {ID: 1, In: 1}}
	if got := e.Report(); got.Health != health.Warn || got.Checks[0].Code != string(codes.OSDDown) {
		t.Errorf("got %+v", got)
	}
	e.Snapshot.OSDMap.OSDs[0].Up = 1
	if got := e.Report(); got.Health != health.OK {
		t.Errorf("with one OSD up: %+v", got)
	}
}

func TestOnlyTheCopiesThatAJobAddsAreNoFault(t *testing.T) {
	adding := health.Job{Phase: plan.Running, Stage: plan.AddsCopies}
	for name, test := range map[string]struct {
		job  health.Job
		up   int
		want bool
	}{
		"copies are added":         {adding, 1, true},
		"an OSD is down meanwhile": {adding, 0, false},
		"the job waits":            {health.Job{Phase: plan.Running, Stage: plan.AddsCopies, Waits: "no data is moving"}, 1, false},
		"lost copies are restored": {health.Job{Phase: plan.Running, Stage: plan.MovesCopies}, 1, false},
	} {
		s := Snapshot{Jobs: []health.Job{test.job}}
		s.OSDMap.OSDs = []commands.OSD{{In: 1, Up: test.up, UpFrom: 1}}
		if got := s.isCausedByJob(health.Check{Ceph: "PG_DEGRADED"}); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

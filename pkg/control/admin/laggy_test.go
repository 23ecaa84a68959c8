package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// withManager wraps the fake, so that it also receives the manager's commands.
type withManager struct{ *monitors }

func (m withManager) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return m.Mon(ctx, cmd, input)
}

var twoUp = []commands.OSD{{ID: 0, Up: 1}, {ID: 1, Up: 1}}

// laggySnapshot returns a cluster with laggy PGs. Pools 1 to 3 are replicated, pool 1 with one copy, and pool 4 is erasure-coded.
func laggySnapshot(osds ...commands.OSD) Snapshot {
	s := Snapshot{At: time.Now()}
	s.Status.MgrMap.Available, s.OSDMap.OSDs = true, osds
	s.Status.PGMap.ByState = []commands.PGCount{{State: "active+clean+laggy", Count: 1}}
	s.OSDMap.Pools = []commands.Pool{
		{ID: 1, Type: crush.Replicated, Size: 1}, {ID: 2, Type: crush.Replicated, Size: 2}, {ID: 3, Type: crush.Replicated, Size: 2},
		{ID: 4, Type: crush.Erasure, Size: 2},
	}
	return s
}

func TestALaggyPGOnASingleOSDPeersAgainWithinSeconds(t *testing.T) {
	const pgs = `{"pg_stats": [{"pgid": "2.1", "state": "active+clean+laggy", "acting": [1]},
		{"pgid": "3.0", "state": "active+clean+laggy", "acting": [0, 1]}, {"pgid": "3.1", "state": "stale+active+laggy", "acting": [0]}]}`
	for want, osds := range map[string][]commands.OSD{
		"pg repeer 2.1": {{ID: 0, Up: 1}, {ID: 1, Up: 1}},
		"osd down [1]":  {{ID: 0}, {ID: 1, Up: 1}},
	} {
		c := withManager{newMonitors(map[string]string{"pg ls": pgs})}
		var repair LaggyRepair
		s := laggySnapshot(osds...)
		start := time.Now()
		for _, step := range []struct {
			after time.Duration
			sent  int
		}{{0, 0}, {laggyGrace - time.Second, 0}, {laggyGrace, 1}, {laggyPause, 1}, {laggyGrace + laggyPause, 2}} {
			s.At = start.Add(step.after)
			if _, err := repair.Run(t.Context(), c, s); err != nil || !slices.Equal(c.sent, slices.Repeat([]string{want}, step.sent)) {
				t.Fatalf("after %s: sent %q, want %q %d times: %v", step.after, c.sent, want, step.sent, err)
			}
		}
		s.Status.PGMap.ByState = nil
		if _, err := repair.Run(t.Context(), c, s); err != nil || repair.Waiting() {
			t.Errorf("still waiting without laggy PGs: %v", err)
		}
	}
}

func TestALaggyPGWithReplicasPeersAgainOnlyIfItServesNothing(t *testing.T) {
	const notLaggy = -1
	for name, c := range map[string]struct {
		writes []int // the PG's counter at each check
		want   []int // the checks that repeer it
	}{
		"stuck, also after the repair": {[]int{7, 7, 7, 7, 7, 7}, []int{2, 5}},
		"slow":                         {[]int{7, 7, 8, 8, 9, 9}, nil},
		"slow, then stuck":             {[]int{7, 8, 8, 8}, []int{3}},
		"laggy twice":                  {[]int{7, 7, notLaggy, 7, 7}, nil},
	} {
		var repair LaggyRepair
		s := laggySnapshot(twoUp...)
		if got, err := repair.Run(t.Context(), nil, s); err != nil || len(got.Requested) > 0 {
			t.Fatalf("%s: the first snapshot: %q, %v", name, got, err)
		}
		for check, writes := range c.writes {
			pg := fmt.Sprintf(`{"pgid": "3.0", "state": "active+clean+laggy", "acting": [0, 1], "stat_sum": {"num_write": %d}}`, writes)
			if writes == notLaggy {
				pg = ""
			}
			conn := withManager{newMonitors(map[string]string{"pg ls": `{"pg_stats": [` + pg + `]}`})}
			s.At = s.At.Add(laggyPause)
			var want []string
			if slices.Contains(c.want, check) {
				want = []string{"pg repeer 3.0"}
			}
			if _, err := repair.Run(t.Context(), conn, s); err != nil || !slices.Equal(conn.sent, want) {
				t.Errorf("%s, check %d: sent %q, want %q: %v", name, check, conn.sent, want, err)
			}
		}
	}
}

// laggyPGs lists PGs that serve nothing, and accepts the repeer of all but one. It accepts concurrent commands.
type laggyPGs struct {
	commands.Conn

	ids     []string
	refused string
	acting  string // the default is two OSDs
}

func (l *laggyPGs) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	var pgs []string
	for _, id := range l.ids {
		pgs = append(pgs, fmt.Sprintf(`{"pgid": %q, "state": "active+clean+laggy", "acting": [%s]}`, id, cmp.Or(l.acting, "0, 1")))
	}
	return []byte(`{"pg_stats": [` + strings.Join(pgs, ",") + `]}`), nil
}

func (l *laggyPGs) Mon(_ context.Context, cmd map[string]any, _ []byte) ([]byte, error) {
	if cmd["prefix"] != "pg repeer" || cmd["pgid"] == l.refused {
		return nil, fault.Busy
	}
	return nil, nil
}

func TestLaggyPGsThatMustNotPeerAgain(t *testing.T) {
	for name, c := range map[string]struct {
		pg   string
		osds []commands.OSD
	}{
		"an unknown pool":         {"5.0", twoUp},
		"the replica is now down": {"3.0", []commands.OSD{{ID: 0, Up: 1}, {ID: 1}}},
	} {
		var repair LaggyRepair
		for s, check := laggySnapshot(c.osds...), 0; check < 10; check++ {
			s.At = s.At.Add(laggyPause)
			if got, err := repair.Run(t.Context(), &laggyPGs{ids: []string{c.pg}}, s); len(got.Requested) > 0 || err != nil {
				t.Errorf("%s: repeered %q, %v", name, got.Requested, err)
			}
		}
	}
}

func TestManyLaggyPGsPeerAgainInBatchesDespiteAFailure(t *testing.T) {
	c := &laggyPGs{refused: "3.1"}
	for seed := range repeerBatch + 8 {
		c.ids = append(c.ids, fmt.Sprintf("3.%x", seed))
	}
	var repair LaggyRepair
	s := laggySnapshot(twoUp...)
	for check, want := range []int{0, 0, 0, repeerBatch - 1, 8} {
		got, err := repair.Run(t.Context(), c, s)
		ids := got.Requested
		if len(ids) != want || slices.Contains(ids, c.refused) || errors.Is(err, fault.Busy) != (want > 0) {
			t.Errorf("check %d: repeered %q, want %d PGs: %v", check, ids, want, err)
		}
		s.At = s.At.Add(laggyPause)
	}
}

func TestPGsThatStayLaggyAreReportedAndDoNotStarveOthers(t *testing.T) {
	c := &laggyPGs{acting: "0"}
	for seed := range 3 * repeerBatch {
		c.ids = append(c.ids, fmt.Sprintf("3.%x", seed))
	}
	var repair LaggyRepair
	var requested []string
	for s, check := laggySnapshot(twoUp...), 0; check < 4; check++ {
		s.At = s.At.Add(laggyPause)
		got, err := repair.Run(t.Context(), c, s)
		if err != nil || !slices.Equal(got.Unchanged, requested) {
			t.Errorf("check %d: reported %q as still laggy, want %q: %v", check, got.Unchanged, requested, err)
		}
		requested = append(requested, got.Requested...)
	}
	if !slices.Equal(requested, c.ids) {
		t.Errorf("repeered %q, want each PG once", requested)
	}
}

func TestLaggyPGsWithOneCopyMarkOneOSDDownAtATimeIfThatIsSafe(t *testing.T) {
	const pgs = `{"pg_stats": [{"pgid": "1.0", "state": "active+laggy", "acting": [1]},
		{"pgid": "1.1", "state": "active+laggy", "acting": [0]}, {"pgid": "1.2", "state": "active+laggy", "acting": [1]}]}`
	noup, both := []string{"noup"}, []string{"osd down [1]", "osd down [0]"}
	degraded := commands.PGCount{State: "active+degraded", Count: 1}
	for name, c := range map[string]struct {
		set  func(*Snapshot)
		want []string
	}{
		"healthy":           {func(*Snapshot) {}, both},
		"an OSD is out":     {func(s *Snapshot) { s.OSDMap.OSDs = append(s.OSDMap.OSDs, commands.OSD{ID: 2}) }, both},
		"an OSD is down":    {func(s *Snapshot) { s.OSDMap.OSDs = append(s.OSDMap.OSDs, commands.OSD{ID: 2, In: 1, UpFrom: 1}) }, nil},
		"data is degraded":  {func(s *Snapshot) { s.Status.PGMap.ByState = append(s.Status.PGMap.ByState, degraded) }, nil},
		"noup":              {func(s *Snapshot) { s.OSDMap.Flags = noup }, nil},
		"noup on one OSD":   {func(s *Snapshot) { s.OSDMap.OSDs[1].State = noup }, both[1:]},
		"noup on a host":    {func(s *Snapshot) { s.OSDMap.NodeFlags = map[string][]string{"node1": noup} }, nil},
		"noup on any class": {func(s *Snapshot) { s.OSDMap.ClassFlags = map[string][]string{"hdd": noup} }, nil},
	} {
		conn := withManager{newMonitors(map[string]string{"pg ls": pgs})}
		s := laggySnapshot(slices.Clone(twoUp)...)
		c.set(&s)
		repair := LaggyRepair{due: s.At}
		for check := range 3 { // the first check only records the counters
			before := len(conn.sent)
			got, err := repair.Run(t.Context(), conn, s)
			sent := len(conn.sent) - before
			if sent > min(check, 1) || (len(got.Requested) > 0) != (sent > 0) || errors.Is(err, fault.Precondition) != (check > 0 && sent == 0) {
				t.Errorf("%s, check %d: sent %q for %q: %v", name, check, conn.sent[before:], got.Requested, err)
			}
			s.At = s.At.Add(laggyPause)
		}
		if !slices.Equal(conn.sent, c.want) {
			t.Errorf("%s: sent %q, want %q", name, conn.sent, c.want)
		}
	}
}

func TestAPGThatServedRequestsAfterItsRepairIsNotReportedAsUnchanged(t *testing.T) {
	s := laggySnapshot(twoUp...)
	repair := LaggyRepair{due: s.At}
	for check, step := range []struct{ writes, unchanged int }{{7, 0}, {8, 0}, {8, 1}} {
		pgs := fmt.Sprintf(`{"pg_stats": [{"pgid": "2.0", "state": "active+laggy", "acting": [0], "stat_sum": {"num_write": %d}}]}`, step.writes)
		got, err := repair.Run(t.Context(), withManager{newMonitors(map[string]string{"pg ls": pgs})}, s)
		if err != nil || len(got.Requested) != 1 || len(got.Unchanged) != step.unchanged {
			t.Errorf("check %d: %+v, %v", check, got, err)
		}
		s.At = s.At.Add(laggyPause)
	}
}

func TestOneCheckEitherRepeersPGsOrMarksAnOSDDown(t *testing.T) {
	conn := withManager{newMonitors(map[string]string{"pg ls": `{"pg_stats": [{"pgid": "2.0", "state": "active+laggy", "acting": [0]},
		{"pgid": "1.0", "state": "active+laggy", "acting": [1]}]}`})}
	s := laggySnapshot(twoUp...)
	repair := LaggyRepair{due: s.At}
	for check, want := range []string{"pg repeer 2.0", "osd down [1]", "pg repeer 2.0", "osd down [1]"} {
		conn.sent = nil
		if _, err := repair.Run(t.Context(), conn, s); err != nil || !slices.Equal(conn.sent, []string{want}) {
			t.Errorf("check %d: sent %q, want %q: %v", check, conn.sent, want, err)
		}
		s.At = s.At.Add(laggyPause)
	}
}

func TestAFailedRepairIsReportedAlthoughThePGWasNotLaggyWhileItPeered(t *testing.T) {
	for name, c := range map[string]struct {
		set       func(*Snapshot)
		gap       time.Duration
		unchanged int
	}{
		"peering":           {func(s *Snapshot) { s.Status.PGMap.ByState = nil }, laggyPause, 1},
		"the OSD is down":   {func(s *Snapshot) { s.OSDMap.OSDs = []commands.OSD{{ID: 0}} }, laggyPause, 1},
		"a separate outage": {func(s *Snapshot) { s.Status.PGMap.ByState = nil }, repairMemory, 0},
	} {
		conn := withManager{newMonitors(map[string]string{"pg ls": `{"pg_stats": [{"pgid": "1.0", "state": "active+laggy", "acting": [0]}]}`})}
		laggy := laggySnapshot(twoUp[0])
		between := laggy
		c.set(&between)
		repair, now := LaggyRepair{due: laggy.At}, laggy.At
		var got LaggyCheck
		for _, step := range []struct {
			after time.Duration
			s     Snapshot
		}{{0, laggy}, {time.Second, between}, {c.gap, laggy}, {laggyGrace, laggy}} {
			now = now.Add(step.after)
			step.s.At = now
			var err error
			if got, err = repair.Run(t.Context(), conn, step.s); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if len(got.Requested) != 1 || len(got.Unchanged) != c.unchanged {
			t.Errorf("%s: got %+v, want one repair and %d PGs that are still laggy", name, got, c.unchanged)
		}
	}
}

func TestThePrimaryOfAStuckErasureCodedPGIsMarkedDown(t *testing.T) {
	const pgs = `{"pg_stats": [{"pgid": "4.0", "state": "active+clean+laggy", "acting": [1, 0]}]}`
	conn, s := withManager{newMonitors(map[string]string{"pg ls": pgs})}, laggySnapshot(twoUp...)
	repair, start := LaggyRepair{due: s.At}, s.At
	for _, step := range []struct {
		after time.Duration
		sent  []string
	}{{0, nil}, {laggyPause, nil}, {replicaGrace, []string{"osd down [1]"}}} {
		s.At = start.Add(step.after)
		if _, err := repair.Run(t.Context(), conn, s); err != nil || !slices.Equal(conn.sent, step.sent) {
			t.Errorf("after %s: sent %q, want %q: %v", step.after, conn.sent, step.sent, err)
		}
	}
}

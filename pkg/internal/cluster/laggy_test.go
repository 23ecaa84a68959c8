package cluster

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

// withManager wraps the fake, so that it also receives the manager's commands.
type withManager struct{ *monitors }

func (m withManager) Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	return m.Mon(ctx, cmd, input)
}

func TestALaggyPGOnASingleOSDPeersAgainWithinSeconds(t *testing.T) {
	const pgs = `{"pg_stats": [{"pgid": "2.1", "state": "active+clean+laggy", "acting": [1]},
		{"pgid": "3.0", "state": "active+clean+laggy", "acting": [0, 1]}, {"pgid": "3.1", "state": "stale+active+laggy", "acting": [0]}]}`
	for want, osds := range map[string][]cephadmin.OSD{
		"pg repeer 2.1": {{ID: 0, Up: 1}, {ID: 1, Up: 1}},
		"osd down [1]":  {{ID: 0}, {ID: 1, Up: 1}},
	} {
		c := withManager{newMonitors(map[string]string{"pg ls": pgs})}
		var repair LaggyRepair
		var s Snapshot
		s.Status.MgrMap.Available, s.OSDMap.OSDs = true, osds
		s.Status.PGMap.ByState = []cephadmin.PGCount{{State: "active+clean+laggy", Count: 2}}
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
		s := Snapshot{At: time.Now()}
		s.Status.MgrMap.Available, s.OSDMap.OSDs = true, []cephadmin.OSD{{ID: 0, Up: 1}, {ID: 1, Up: 1}}
		s.Status.PGMap.ByState = []cephadmin.PGCount{{State: "active+clean+laggy", Count: 1}}
		if ids, err := repair.Run(t.Context(), nil, s); err != nil || len(ids) > 0 {
			t.Fatalf("%s: the first snapshot: %q, %v", name, ids, err)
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

package cluster

import (
	"context"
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

func TestOnlyStuckPGsOnASingleOSDPeerAgain(t *testing.T) {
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

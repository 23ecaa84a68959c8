package cluster

import (
	"context"
	"testing"
)

// pgsIn is a cluster whose PGs all have one state.
type pgsIn struct {
	*monitors

	state string
}

func (c pgsIn) Mgr(context.Context, map[string]any, []byte) ([]byte, error) {
	return []byte(`{"pg_ready": true, "pg_stats": [{"pgid": "1.0", "state": "` + c.state + `"}]}`), nil
}

func TestSingleCopyWritesAreNeededOnlyWhereTheyHelp(t *testing.T) {
	const replicated, peered = `"type": 1, "min_size": 2`, "undersized+degraded+peered"
	for _, c := range []struct {
		pool, state string
		want        bool
	}{
		{replicated, peered, true},
		{replicated, "active+undersized+degraded", false},
		{replicated, "down", false},
		{replicated, "stale+" + peered, false},
		{`"type": 1, "min_size": 1`, peered, false},
		{`"type": 3, "min_size": 3`, peered, false},
	} {
		m := newMonitors(map[string]string{"osd dump": `{"epoch": 1, "pools": [{"pool": 1, "pool_name": "a", "size": 3, ` + c.pool + `}]}`})
		if got, err := NeedsSingleCopyWrites(t.Context(), pgsIn{m, c.state}); err != nil || got != c.want {
			t.Errorf("%+v: got %t, %v", c, got, err)
		}
	}
}

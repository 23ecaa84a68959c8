package supervisor

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// look builds an observation of three OSDs, of which some are up, from pairs of a PG state and a count.
func look(t *testing.T, up int, health string, pgs map[string]int) verdict.Observation {
	t.Helper()
	seen := verdict.Observation{Snapshot: admin.Snapshot{At: time.Now()}, HostFree: 100 * storage.GiB, KnowsHostFree: true}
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

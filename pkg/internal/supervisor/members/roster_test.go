package members

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/roster"
)

func TestAReplacedMonitorCountsAsDroppedAndAnAddedOneDoesNot(t *testing.T) {
	with := func(ids ...string) *roster.Roster {
		r := &roster.Roster{}
		for _, id := range ids {
			r.Ceph.Monitors = append(r.Ceph.Monitors, cephd.Monitor{ID: id})
		}
		return r
	}
	if !dropsMonitor(with("a", "b"), with("a", "c")) {
		t.Error("a replaced monitor does not count as dropped")
	}
	if dropsMonitor(with("a"), with("a", "b")) {
		t.Error("an added monitor counts as dropped")
	}
}

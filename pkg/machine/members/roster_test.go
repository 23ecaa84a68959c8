package members

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestAReplacedMonitorCountsAsDroppedAndAnAddedOneDoesNot(t *testing.T) {
	with := func(ids ...string) *roster.Roster {
		r := &roster.Roster{}
		for _, id := range ids {
			r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: id})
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

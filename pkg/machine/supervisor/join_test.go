package supervisor

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

func TestMachineFailureTolerance(t *testing.T) {
	threeCopies := admin.HostTolerance{Known: true, Data: 2, Writes: 1}
	for _, c := range []struct {
		monitors []string // their machines
		machines int
		quorum   string
		data     admin.HostTolerance
		want     string
	}{
		{[]string{"1", "2", "3"}, 3, "abc", threeCopies, "3, and 1 may fail"},
		{[]string{"1", "2", "3"}, 4, "ab", threeCopies, "4, and none may fail: only 2 of the 3 monitors are up"},
		{[]string{"1", "1", "2"}, 3, "abc", threeCopies, "3, and none may fail: the monitors need three machines"},
		{[]string{"1", "2"}, 2, "ab", admin.HostTolerance{Known: true, Data: 1, Writes: 1}, "one. The data survives the loss of either"},
		{
			[]string{"1", "2", "3"}, 3, "abc", admin.HostTolerance{Known: true, Why: "the data has one copy"},
			"none may fail: the data has one copy",
		},
		{[]string{"1", "2", "3"}, 3, "abc", admin.HostTolerance{}, "it is unknown"},
		{[]string{"1", "2", "3"}, 3, "", threeCopies, "it is unknown"},
	} {
		r := &roster.Roster{Machines: make([]roster.Machine, c.machines)}
		for i, node := range c.monitors {
			r.Ceph.Monitors = append(r.Ceph.Monitors, daemon.Monitor{ID: config.MonRef(i).ID, Node: node})
		}
		var all statusapi.Machines
		summarize(&all, r, c.data, strings.Split(c.quorum, ""))
		if !strings.Contains(all.Summary, c.want) {
			t.Errorf("%+v: %s", c, all.Summary)
		}
	}
}

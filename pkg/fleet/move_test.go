package fleet_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/fleet"
)

// excluding returns nodes; those that start with "x" do not match the placement.
func excluding(names string) (nodes []fleet.Node) {
	for name := range strings.FieldsSeq(names) {
		n := fleet.Node{Name: name}
		if n.Excluded = strings.HasPrefix(name, "x"); n.Excluded {
			n.Not = "does not match"
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func working(id, node string) fleet.Monitor {
	return fleet.Monitor{ID: id, Node: node, Listed: true, Mapped: true, Works: true}
}

func TestMonitorsLeaveExcludedNodesOnlyAfterTheirReplacementsWork(t *testing.T) {
	m := fleet.Monitors{Want: 3, Nodes: excluding("x1 x2 n3 n4 n5")}
	m.All = []fleet.Monitor{working("a", "x1"), working("b", "x2"), working("c", "n3")}
	var acts []string
	for act := fleet.NextMonitor(m); act.Verb != "" && len(acts) < 20; act = fleet.NextMonitor(m) {
		acts = append(acts, strings.TrimSpace(string(act.Verb)+" "+act.ID+" "+act.Node))
		switch i := slices.IndexFunc(m.All, func(one fleet.Monitor) bool { return one.ID == act.ID }); act.Verb {
		case fleet.Add:
			m.All = append(m.All, fleet.Monitor{ID: act.ID, Node: act.Node, Listed: true, Joins: true})
			if waits := fleet.NextMonitor(m); waits.Verb != "" {
				t.Fatalf("while mon.%s joins: %+v", act.ID, waits)
			}
			m.All[len(m.All)-1].Mapped, m.All[len(m.All)-1].Works = true, true
		case fleet.Joined:
			m.All[i].Joins = false
		case fleet.Remove:
			m.All[i].Mapped, m.All[i].Works = false, false
		default:
			m.All = slices.Delete(m.All, i, i+1)
		}
	}
	if got, want := strings.Join(acts, ", "), "add d n4, joined d, remove b, forget b, add e n5, joined e, remove a, forget a"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAMonitorStaysOnAnExcludedNodeIfMovingIsUnsafe(t *testing.T) {
	all := []fleet.Monitor{working("a", "x1"), working("b", "n2"), working("c", "n3")}
	act := fleet.NextMonitor(fleet.Monitors{Want: 3, Nodes: excluding("x1 n2 n3"), All: all})
	if act.Verb != "" || !strings.Contains(act.Why, "mon.a must move") || !strings.Contains(act.Why, "no other node") {
		t.Errorf("without another node: %+v", act)
	}
	all[1].Works = false
	if act := fleet.NextMonitor(fleet.Monitors{Want: 3, Nodes: excluding("x1 n2 n3 n4"), All: all}); act.Verb != "" {
		t.Errorf("while another monitor is down: %+v", act)
	}
}

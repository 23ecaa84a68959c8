package decide_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// excluding returns nodes; those that start with "x" do not match the placement.
func excluding(names string) (nodes []decide.Node) {
	for name := range strings.FieldsSeq(names) {
		n := decide.Node{Name: name}
		if n.Excluded = strings.HasPrefix(name, "x"); n.Excluded {
			n.Not = "does not match"
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func working(id, node string) decide.Monitor {
	return decide.Monitor{ID: id, Node: node, Listed: true, Mapped: true, Works: true}
}

func TestMonitorsLeaveExcludedNodesOnlyAfterTheirReplacementsWork(t *testing.T) {
	m := decide.Monitors{Want: 3, Nodes: excluding("x1 x2 n3 n4 n5")}
	m.All = []decide.Monitor{working("a", "x1"), working("b", "x2"), working("c", "n3")}
	var acts []string
	for act := decide.NextMonitor(m); act.Verb != "" && len(acts) < 20; act = decide.NextMonitor(m) {
		acts = append(acts, strings.TrimSpace(string(act.Verb)+" "+act.ID+" "+act.Node))
		switch i := slices.IndexFunc(m.All, func(one decide.Monitor) bool { return one.ID == act.ID }); act.Verb {
		case decide.Add:
			m.All = append(m.All, decide.Monitor{ID: act.ID, Node: act.Node, Listed: true, Joins: true})
			if waits := decide.NextMonitor(m); waits.Verb != "" {
				t.Fatalf("while mon.%s joins: %+v", act.ID, waits)
			}
			m.All[len(m.All)-1].Mapped, m.All[len(m.All)-1].Works = true, true
		case decide.Joined:
			m.All[i].Joins = false
		case decide.Remove:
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
	all := []decide.Monitor{working("a", "x1"), working("b", "n2"), working("c", "n3")}
	act := decide.NextMonitor(decide.Monitors{Want: 3, Nodes: excluding("x1 n2 n3"), All: all})
	if act.Verb != "" || !strings.Contains(act.Why, "mon.a must move") || !strings.Contains(act.Why, "no other node") {
		t.Errorf("without another node: %+v", act)
	}
	all[1].Works = false
	if act := decide.NextMonitor(decide.Monitors{Want: 3, Nodes: excluding("x1 n2 n3 n4"), All: all}); act.Verb != "" {
		t.Errorf("while another monitor is down: %+v", act)
	}
}

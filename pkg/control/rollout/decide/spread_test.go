package decide

import (
	"strings"
	"testing"
)

func TestSpread(t *testing.T) {
	up, down, leaving := "", "is down", "is leaving"
	for _, c := range []struct {
		states     []string
		have, want string
	}{
		{[]string{up}, "a", "a"},
		{[]string{up, up, up}, "a", "a b"},
		{[]string{up, up, up}, "b c", "b c"},
		{[]string{down, up, up}, "a b", "b c"},
		{[]string{down, up}, "a b", "a b"},
		{[]string{leaving, up}, "a b", "b"},
		{[]string{leaving}, "a", "a"},
		{[]string{up, up}, "a z", "a b"},
	} {
		var nodes []Node
		for i, state := range c.states {
			nodes = append(nodes, Node{Name: string(rune('a' + i)), Not: state, Excluded: state == leaving})
		}
		if got := strings.Join(Spread(2, nodes, strings.Fields(c.have)), " "); got != c.want {
			t.Errorf("%q with daemons on %s: got %s, want %s", c.states, c.have, got, c.want)
		}
	}
}

func TestAMonitorThatLeavesIsReplacedFirst(t *testing.T) {
	working := func(id, node, leaves string) Monitor {
		return Monitor{ID: id, Node: node, Listed: true, Mapped: true, Works: true, Leaves: leaves}
	}
	m := Monitors{Want: 1, Nodes: []Node{{Name: "n1"}, {Name: "n2"}}, All: []Monitor{working("a", "n1", "n1 is leaving")}}
	if act := NextMonitor(m); act.Verb != Add || act.Node != "n2" {
		t.Fatalf("first: %+v", act)
	}
	m.All = append(m.All, working("b", "n2", ""))
	if act := NextMonitor(m); act.Verb != Remove || act.ID != "a" || act.Why != "n1 is leaving" {
		t.Errorf("then: %+v", act)
	}
}

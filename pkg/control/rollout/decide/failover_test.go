package decide_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// monitorsOf parses text such as "a@n1 c@n3:lost,out". Each monitor is listed, mapped and working unless its flags specify otherwise.
func monitorsOf(text string) (list []decide.Monitor) {
	for word := range strings.FieldsSeq(text) {
		place, but, _ := strings.Cut(word, ":")
		id, node, _ := strings.Cut(place, "@")
		m := decide.Monitor{ID: id, Node: node, Listed: true, Mapped: true, Works: true}
		for b := range strings.SplitSeq(but, ",") {
			switch b {
			case "out":
				m.Works = false
			case "lost":
				m.Works, m.Lost = false, true
			case "joins":
				m.Joins, m.Mapped, m.Works = true, false, false
			case "joined":
				m.Joins = true
			case "unmapped":
				m.Mapped, m.Works = false, false
			case "unlisted":
				m.Listed = false
			}
		}
		list = append(list, m)
	}
	return list
}

func TestWhatIsNextWithMonitors(t *testing.T) {
	for _, c := range []struct {
		name     string
		want     int
		nodes    string // the nodes that can take a monitor
		monitors string
		last     string
		act      string
		why      string
	}{
		{"all work", 3, "n1 n2 n3 n4", "a@n1 b@n2 c@n3", "", "", ""},
		{"one is out for a short time", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:out", "", "", "mon.c on n3 is out of the quorum"},
		{"one is lost", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost", "", "add d n4", "mon.c on n3 is lost"},
		{"its name does not come again", 3, "n1 n2 n4", "a@n1 b@n2 d@n3:lost", "f", "add g n4", ""},
		{"names go on after z", 3, "n1 n2 n4", "x@n1 y@n2 z@n3:lost", "", "add aa n4", ""},
		{"and after az", 3, "n1 n2 n4", "x@n1 y@n2 z@n3:lost", "az", "add ba n4", ""},
		{"no other node", 3, "n1 n2", "a@n1 b@n2 c@n3:lost", "", "", "mon.c on n3 is lost, and no other node can run a monitor"},
		{"the new one joins", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost d@n4:joins", "d", "", "mon.d on n4 is joining"},
		{"the new one has joined", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost d@n4:joined", "d", "joined d", ""},
		{"then the lost one leaves", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost d@n4", "d", "remove c", "another monitor has replaced it"},
		{"and is forgotten", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost,unmapped d@n4", "d", "forget c", ""},
		{"not if the quorum would end", 3, "n1 n4", "a@n1 b@n2:out c@n3:out d@n4", "d", "", "no quorum"},
		{"a lost one comes back", 3, "n1 n2 n3 n4", "a@n1 b@n2 c@n3 d@n4:joins", "d", "", "mon.d on n4 is joining"},
		{"and stays", 3, "n1 n2 n3 n4", "a@n1 b@n2 c@n3 d@n4", "d", "remove d", "3 monitors are requested"},
		{"a restart has reset the timeout", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:out d@n4:joins", "d", "", "mon.d on n4 is joining"},
		{"a second one may join at any moment", 1, "n1 n2", "a@n1 b@n2:joins", "b", "", "mon.b on n2 is joining"},
		{"the new one's node is deleted", 3, "n1 n2 n5", "a@n1 b@n2 c@n3:lost d@n4:joins,lost", "d", "forget d", "did not start"},
		{"the new one is late", 3, "n1 n2 n4", "a@n1 b@n2 c@n3:lost d@n4:joins,lost", "d", "remove c", "mon.d did not start"},
		{"and then stops", 3, "n1 n2 n4", "a@n1 b@n2 d@n4:joins,lost", "d", "forget d", "did not start"},
		{"and has a successor", 3, "n1 n2 n4", "a@n1 b@n2", "d", "add e n4", "3 monitors are requested"},
		{"it is late while another is out", 5, "n1 n2 n3 n4", "a@n1 b@n2 c@n3:out d@n4:joins,lost", "d", "", "cannot be stopped safely"},
		{"a second one is late", 3, "n1 n2 n3", "a@n1 b@n2:joins,lost", "b", "forget b", "did not start"},
		{"more are wanted", 5, "n1 n2 n3 n4 n5", "a@n1 b@n2 c@n3", "", "add d n4", "5 monitors are requested"},
		{"three are wanted, and there is room for two", 3, "n1 n2", "a@n1", "", "",
			"(2 more than there are now), but only 1 other nodes can run a monitor"},
		{"three are wanted, and there is room", 3, "n1 n2 n3", "a@n1", "", "add b n2", "3 monitors are requested"},
		{"fewer are wanted", 3, "n1 n2 n3 n4 n5", "a@n1 b@n2 c@n3 d@n4 e@n5", "", "remove e", "3 monitors are requested"},
		{"fewer are wanted, and one does not work", 3, "n1 n2 n3 n4 n5", "a@n1 b@n2:out c@n3 d@n4 e@n5", "", "remove b", ""},
		{"one is wanted, and the other of two is out", 1, "n1", "a@n1 b@n2", "", "remove b", ""},
		{"an older list", 3, "n1 n2 n3 n4", "a@n1 b@n2 c@n3:unmapped d@n4:unlisted", "", "forget c", ""},
		{"an older list, afterwards", 3, "n1 n2 n3 n4", "a@n1 b@n2 d@n4:unlisted", "", "enter d", ""},
	} {
		m := decide.Monitors{Want: c.want, All: monitorsOf(c.monitors), Last: c.last}
		for n := range strings.FieldsSeq(c.nodes) {
			m.Nodes = append(m.Nodes, decide.Node{Name: n})
		}
		act := decide.NextMonitor(m)
		if got := strings.TrimSpace(fmt.Sprint(act.Verb, " ", act.ID, " ", act.Node)); got != c.act || !strings.Contains(act.Why, c.why) ||
			c.act == "" && c.why == "" && act.Why != "" {
			t.Errorf("%s: %s: %s", c.name, got, act.Why)
		}
	}
}

func TestAMonitorGoesElsewhereIfItDidNotComeUp(t *testing.T) {
	m := decide.Monitors{Want: 3, All: monitorsOf("a@n1 b@n2 c@n3:lost"), Last: "d", Avoid: "n4"}
	for _, want := range []string{"n5", "n4"} { // n4 later becomes the only node
		m.Nodes = append(m.Nodes, decide.Node{Name: want})
	}
	if act := decide.NextMonitor(m); act.Verb != decide.Add || act.Node != "n5" {
		t.Errorf("%+v", act)
	}
	m.Nodes = m.Nodes[1:]
	if act := decide.NextMonitor(m); act.Verb != decide.Add || act.Node != "n4" {
		t.Errorf("without another node: %+v", act)
	}
}

func TestCoordinatorsFollowMonitors(t *testing.T) {
	for _, c := range []struct{ monitors, members, joins, leaves string }{
		{"a@n1 b@n2 c@n3", "a b c", "", ""},
		{"a@n1 b@n2 c@n3:out", "a b c", "", ""},
		{"a@n1 b@n2 c@n3:lost d@n4:joins", "a b c", "", ""},
		{"a@n1 b@n2 c@n3:lost d@n4", "a b c", "d", ""},
		{"a@n1 b@n2 d@n4", "a b c d", "", "c"},
		{"a@n1 b@n2 d@n4:unlisted", "a b d", "", ""},
	} {
		if joins, leaves := decide.Coordinators(monitorsOf(c.monitors), strings.Fields(c.members)); joins != c.joins || leaves != c.leaves {
			t.Errorf("%s with %s: %q joins, %q leaves", c.monitors, c.members, joins, leaves)
		}
	}
}

// world models a cluster's monitors: which are listed, which are in the monitor map, and which nodes run.
type world struct {
	nodes  map[string]bool
	list   map[string]*decide.Monitor
	mapped map[string]bool
	homes  map[string]string // the node of every monitor that ever existed
	last   string
}

func (w *world) works(id string) bool {
	return w.mapped[id] && w.list[id] != nil && w.nodes[w.homes[id]]
}

func (w *world) quorum() bool {
	n := 0
	for id := range w.mapped {
		if w.works(id) {
			n++
		}
	}
	return n > len(w.mapped)/2
}

// join adds the running, listed monitors to the map, as Ceph does automatically while there is a quorum.
func (w *world) join() {
	for id, m := range w.list {
		if m.Joins && w.nodes[w.homes[id]] && w.quorum() {
			w.mapped[id] = true
		}
	}
}

func (w *world) see(want int) decide.Monitors {
	m := decide.Monitors{Want: want, Last: w.last}
	for _, n := range slices.Sorted(maps.Keys(w.nodes)) {
		one := decide.Node{Name: n}
		if !w.nodes[n] {
			one.Not = "is not ready"
		}
		m.Nodes = append(m.Nodes, one)
	}
	ids := maps.Clone(w.mapped)
	for id := range w.list {
		ids[id] = true
	}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		one := decide.Monitor{ID: id, Node: w.homes[id], Mapped: w.mapped[id], Works: w.works(id), Lost: !w.nodes[w.homes[id]]}
		if listed := w.list[id]; listed != nil {
			one.Listed, one.Joins = true, listed.Joins
		}
		m.All = append(m.All, one)
	}
	return m
}

func (w *world) do(t *testing.T, a decide.Act) {
	t.Helper()
	switch a.Verb {
	case decide.Add:
		if w.homes[a.ID] != "" {
			t.Fatalf("the name %s comes again", a.ID)
		}
		w.list[a.ID], w.homes[a.ID], w.last = &decide.Monitor{Joins: true}, a.Node, a.ID
	case decide.Enter:
		w.list[a.ID] = &decide.Monitor{}
	case decide.Joined:
		w.list[a.ID].Joins = false
	case decide.Remove:
		delete(w.mapped, a.ID)
	case decide.Forget:
		if w.list[a.ID].Joins && w.nodes[w.homes[a.ID]] { // in the worst case, it joins just before it stops
			w.mapped[a.ID] = true
		}
		delete(w.list, a.ID)
	}
	if !w.quorum() {
		t.Fatalf("the quorum has ended by %+v: %v of %v", a, w.list, w.mapped)
	}
}

// settled reports whether there are exactly want monitors, all listed and working.
func (w *world) settled(want int) bool {
	for id := range w.mapped {
		if !w.works(id) || w.list[id].Joins {
			return false
		}
	}
	return len(w.mapped) == want && len(w.list) == want
}

// TestMonitorsSurviveEveryCut kills and revives nodes and changes the desired monitor count between any two actions. The decision is
// stateless, so each call also represents a freshly started operator. The result must always be the desired monitors.
func TestMonitorsSurviveEveryCut(t *testing.T) {
	acts := 0
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 0))
		w := &world{
			nodes: map[string]bool{}, list: map[string]*decide.Monitor{}, mapped: map[string]bool{}, homes: map[string]string{}, last: "c",
		}
		for i := range 7 {
			w.nodes[fmt.Sprint("n", i)] = true
		}
		for i, id := range []string{"a", "b", "c"} {
			w.list[id], w.mapped[id], w.homes[id] = &decide.Monitor{}, true, fmt.Sprint("n", i)
		}
		want := 3
		for step := 0; step < 40 || !w.settled(want); step++ {
			if step > 200 {
				t.Fatalf("seed %d does not end: want %d, listed %v, mapped %v, next %+v", seed, want, w.list, w.mapped, decide.NextMonitor(w.see(want)))
			}
			if step < 40 {
				w.disturb(r, &want)
			} else if step == 40 {
				for n := range w.nodes { // at most two stay down
					w.nodes[n] = w.nodes[n] || n > "n1"
				}
			}
			if r.IntN(2) == 0 || step >= 40 {
				w.join()
			}
			seen := w.see(want)
			if step < 40 && r.IntN(4) == 0 { // a new operator does not know yet how long a monitor has been out
				for i := range seen.All {
					seen.All[i].Lost = false
				}
			}
			if step < 40 && r.IntN(4) == 0 && len(w.mapped) > 1 { // a new monitor has taken too long, but can still join
				for i, one := range seen.All {
					seen.All[i].Lost = one.Lost || one.Joins && !one.Mapped
				}
			}
			act := decide.NextMonitor(seen)
			w.do(t, act)
			acts += cmp.Compare(len(act.Verb), 0)
		}
	}
	if acts < 10000 {
		t.Errorf("only %d acts were tried", acts)
	}
}

// disturb kills a node if the quorum survives that, revives a node, or changes the desired monitor count.
func (w *world) disturb(r *rand.Rand, want *int) {
	switch r.IntN(6) {
	case 0:
		n := fmt.Sprint("n", r.IntN(len(w.nodes)))
		was := w.nodes[n]
		w.nodes[n] = !was
		if !w.quorum() {
			w.nodes[n] = was
		}
	case 1:
		if r.IntN(4) == 0 {
			*want = []int{1, 3, 5}[r.IntN(3)]
		}
	}
}

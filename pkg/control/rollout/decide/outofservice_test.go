package decide

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestWhichDeadNodesLoseTheirVolumes(t *testing.T) {
	now := time.Now()
	dead := Member{Name: "n1", Since: now.Add(-10 * time.Minute), Volumes: 2}
	with := func(change func(*Member)) Member {
		m := dead
		change(&m)
		return m
	}
	ready := func(names ...string) (list []Member) {
		for _, name := range names {
			list = append(list, Member{Name: name, Ready: true, Since: now.Add(-time.Hour), Volumes: 1})
		}
		return list
	}
	for _, c := range []struct {
		name       string
		all        []Member
		after      time.Duration
		set, lift  string
		waits, why string
	}{
		{name: "nobody has asked for it", all: append(ready("n2", "n3"), dead)},
		{name: "a node is dead", all: append(ready("n2", "n3"), dead), after: 5 * time.Minute, set: "n1"},
		{name: "it may come back", all: append(ready("n2", "n3"), dead), after: 11 * time.Minute},
		{name: "it has no volumes", all: append(ready("n2", "n3"), with(func(m *Member) { m.Volumes = 0 })), after: time.Minute},
		{name: "a person has marked it", all: append(ready("n2", "n3"), with(func(m *Member) { m.Taken = true })), after: time.Minute},
		{name: "its kubelet alone is dead", all: append(ready("n2", "n3"), with(func(m *Member) {
			m.Lives = "osd.3"
		})), after: time.Minute, waits: "n1", why: "its osd.3 is still running"},
		{name: "a volume cannot be fenced", all: append(ready("n2", "n3"), with(func(m *Member) {
			m.Keeps = "no fence"
		})), after: time.Minute, waits: "n1", why: "no fence"},
		{name: "half of the nodes answer", all: append(ready("n2"), dead), after: time.Minute, set: "n1"},
		{name: "most are silent", all: append(ready("n2"), dead,
			Member{Name: "n3", Since: now}), after: time.Minute, waits: "n1", why: "2 of 3 nodes are not ready"},
		{name: "it is back", all: []Member{
			{Name: "n1", Ready: true, Taken: true, Ours: true}, {Name: "n2", Ready: true, Taken: true},
		}, lift: "n1"},
		{name: "it is marked and not back", all: append(ready("n2", "n3"), with(func(m *Member) {
			m.Taken, m.Ours = true,
				true
		})), after: time.Minute},
	} {
		next := NextMarks(c.all, c.after, now)
		if set, lift := strings.Join(next.Set, " "), strings.Join(next.Lift, " "); set != c.set || lift != c.lift {
			t.Errorf("%s: marks %q and lifts %q, want %q and %q", c.name, set, lift, c.set, c.lift)
		}
		if reason := next.Waits[c.waits]; len(next.Waits) > 1 || (c.waits == "") != (len(next.Waits) == 0) || !strings.Contains(reason, c.why) {
			t.Errorf("%s: waits %q, want %q for %q", c.name, next.Waits, c.why, c.waits)
		}
		if slices.ContainsFunc(next.Set, func(name string) bool { return next.Waits[name] != "" }) {
			t.Errorf("%s: a node is marked and waits", c.name)
		}
	}
}

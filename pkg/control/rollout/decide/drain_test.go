package decide_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

var noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

func TestOneHostIsDrainedAtATime(t *testing.T) {
	ago := func(d time.Duration) time.Time { return noon.Add(-d) }
	works := func(name string) decide.Host { return decide.Host{Name: name, Runs: true} }
	cordoned := func(name string, change ...func(*decide.Host)) decide.Host {
		h := decide.Host{Name: name, Runs: true, Cordoned: true}
		for _, c := range change {
			c(&h)
		}
		return h
	}
	needed := func(h *decide.Host) { h.Needed = "2 PGs would be offline" }
	anyway := func(h *decide.Host) { h.Anyway = true }
	down := func(h *decide.Host) { h.Down = "osd.1" }
	stopped := func(h *decide.Host) { h.Runs = false }
	open := func(since time.Duration) func(*decide.Host) {
		return func(h *decide.Host) { h.Open, h.Since = true, ago(since) }
	}
	was := func(since time.Duration) func(*decide.Host) { return func(h *decide.Host) { h.Since = ago(since) } }
	for _, c := range []struct {
		name  string
		hosts []decide.Host
		open  string
		waits map[string]string // substrings of the reasons
	}{
		{"nobody drains", []decide.Host{works("a"), works("b")}, "", nil},
		{"a cordon opens a host", []decide.Host{works("a"), cordoned("b")}, "b", nil},
		{"the first of two goes first", []decide.Host{cordoned("a"), cordoned("b")}, "a", map[string]string{"b": "a is being drained first"}},
		{"one that is open stays so", []decide.Host{cordoned("a"), cordoned("b", open(time.Minute))}, "b",
			map[string]string{"a": "b is being drained first"}},
		{"also after a long time, if nobody else waits", []decide.Host{works("a"), cordoned("b", open(time.Hour))}, "b", nil},
		{"data needs it", []decide.Host{works("a"), cordoned("b", needed)}, "", map[string]string{"b": "2 PGs would be offline"}},
		{"data needs the rest of it, since something else has failed", []decide.Host{works("a"), cordoned("b", open(time.Minute), down, needed)},
			"", map[string]string{"b": "2 PGs"}},
		{"one that nobody drains gives way, after a look with none", []decide.Host{cordoned("a", open(time.Hour)), cordoned("b")}, "",
			map[string]string{"a": "b is being drained first", "b": "another node was drained a moment ago"}},
		{"and then the other one is open", []decide.Host{cordoned("a", was(time.Hour)), cordoned("b")}, "b",
			map[string]string{"a": "b is being drained first"}},
		{"one whose OSDs stop does not give way", []decide.Host{cordoned("a", open(time.Hour), down), cordoned("b")}, "a",
			map[string]string{"b": "a is being drained, and its osd.1 is down"}},
		{"one that is drained keeps others waiting", []decide.Host{cordoned("a", open(time.Minute), down, stopped), cordoned("b")}, "a",
			map[string]string{"b": "a is being drained"}},
		{"until its data is elsewhere", []decide.Host{cordoned("a", was(time.Hour), stopped), cordoned("b")}, "a b", nil},
		{"one whose daemons have all failed", []decide.Host{cordoned("a", down, stopped), works("b")}, "a", nil},
		{"… as have some of another one", []decide.Host{cordoned("a", down, stopped), {Name: "b", Runs: true, Down: "osd.2"}}, "",
			map[string]string{"a": "osd.2 on b is down"}},
		{"one that comes back keeps others waiting", []decide.Host{{Name: "a", Runs: true, Down: "osd.1", Since: ago(time.Minute)},
			cordoned("b")},
			"", map[string]string{"b": "osd.1 on a is down"}},
		{"a person decides", []decide.Host{works("a"), cordoned("b", needed, anyway)}, "b", nil},
		{"a person decides against the order", []decide.Host{cordoned("a", open(time.Minute)), cordoned("b", needed, anyway)}, "b",
			map[string]string{"a": "b is being drained by force"}},
		{"… until the other one is empty", []decide.Host{cordoned("a"), cordoned("b", anyway, stopped)}, "b a", nil},
		{"a decision without a cordon opens nothing", []decide.Host{{Name: "a", Runs: true, Anyway: true}}, "", nil},
	} {
		next := decide.NextDrains(c.hosts, time.Time{}, noon)
		if got := strings.Join(next.Open, " "); got != c.open || len(next.Waits) != len(c.waits) {
			t.Errorf("%s: open %q, and %q wait", c.name, got, next.Waits)
		}
		for name, part := range c.waits {
			if !strings.Contains(next.Waits[name], part) {
				t.Errorf("%s: %s waits for %q", c.name, name, next.Waits[name])
			}
		}
	}
}

// TestDrainsEnd drains all hosts of a model at once. Each iteration evicts the open host, and a host is uncordoned as soon as it is empty.
func TestDrainsEnd(t *testing.T) {
	hosts := []decide.Host{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	for i := range hosts {
		hosts[i].Runs, hosts[i].Cordoned = true, true
	}
	now, closed, drained := noon, time.Time{}, 0
	for look := 0; drained < len(hosts); look++ {
		if look > 100 {
			t.Fatalf("%d of %d hosts were drained: %+v", drained, len(hosts), hosts)
		}
		now = now.Add(5 * time.Second)
		next, away := decide.NextDrains(hosts, closed, now), 0
		for i := range hosts {
			h := &hosts[i]
			if h.Open && !slices.Contains(next.Open, h.Name) {
				closed = now
			}
			*h = h.Turn(slices.Contains(next.Open, h.Name), now)
			switch {
			case h.Cordoned && !h.Runs:
				h.Cordoned, drained = false, drained+1
			case h.Open && h.Cordoned:
				h.Runs, h.Down = false, "osd."+h.Name
			case !h.Cordoned:
				h.Runs, h.Down = true, ""
			}
			if h.Down != "" {
				away++
			}
		}
		if away > 1 {
			t.Fatalf("%d hosts are away: %+v", away, hosts)
		}
	}
}

func TestTheNextHostWaitsForWhatIsStillEnding(t *testing.T) {
	hosts := []decide.Host{{Name: "a", Runs: true}, {Name: "b", Runs: true, Cordoned: true}}
	if next := decide.NextDrains(hosts, noon.Add(-10*time.Second), noon); len(next.Open) > 0 || next.Waits["b"] == "" {
		t.Errorf("ten seconds later: %+v", next)
	}
	if next := decide.NextDrains(hosts, noon.Add(-time.Minute), noon); len(next.Open) != 1 {
		t.Errorf("a minute later: %+v", next)
	}
}

func TestOSDsKeepTheirDataForAWhile(t *testing.T) {
	const limit = 30 * time.Minute
	h := decide.Host{Name: "a", Runs: true}
	now := noon
	for _, c := range []struct {
		name           string
		after          time.Duration
		cordoned, open bool
		down           string
		want           bool
	}{
		{"an OSD fails", 0, false, false, "osd.1", false},
		{"it is back", time.Minute, false, false, "", false},
		{"the host may be drained", time.Minute, true, true, "", false},
		{"it is drained after a long time", 24 * time.Hour, true, true, "osd.1", true},
		{"it is away", 20 * time.Minute, true, false, "osd.1", true},
		{"it comes back", 5 * time.Minute, false, false, "osd.1", true},
		{"it does not come back", 5 * time.Minute, false, false, "osd.1", false},
		{"it is cordoned again", time.Minute, true, true, "osd.1", false},
		{"all OSDs are up", time.Minute, true, true, "", false},
		{"the next drain", time.Minute, true, true, "osd.1", true},
	} {
		now = now.Add(c.after)
		h.Cordoned, h.Down = c.cordoned, c.down
		if h = h.Turn(c.open, now); h.NoOut(limit, now) != c.want {
			t.Errorf("%s: OSDs keep their data: %v", c.name, !c.want)
		}
	}
}

package reconcile

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

func slowOps(summary, quorum string, muted bool) (s cephadmin.Status) {
	check := cephadmin.Check{Muted: muted}
	check.Summary.Message = "1 slow ops, oldest one blocked for " + summary
	s.Health.Checks, s.Quorum = map[string]cephadmin.Check{"SLOW_OPS": check}, strings.Fields(quorum)
	return s
}

func TestAMonitorIsStuckIfAnOperationIsOldAndOtherDaemonsWork(t *testing.T) {
	for _, c := range []struct {
		summary, quorum string
		muted, suspect  bool
		want            string
	}{
		{"290 sec, mon.b has slow ops", "a b c", false, true, "b"},
		{"89 sec, mon.b has slow ops", "a b c", false, true, ""},
		{"290 sec, mon.b has slow ops", "a b", false, false, ""},
		{"290 sec, mon.b has slow ops", "a b c", true, false, ""},
		{"290 sec, osd.1 has slow ops", "a b c", false, false, ""},
		{"290 sec, daemons [mon.a,mon.b] have slow ops.", "a b c", false, true, "a"},
		{"290 sec, daemons [mon.a,mon.b,mon.c] have slow ops.", "a b c", false, false, ""},
		{"290 sec, daemons [mon.a,osd.1] have slow ops.", "a b c", false, false, ""},
		{"290 sec, daemons [osd.1,mon.b] have slow ops.", "a b c", false, false, ""},
	} {
		var m StuckMonitor
		s := slowOps(c.summary, c.quorum, c.muted)
		if suspect, got := m.Suspects(s, time.Now()), m.Find(s, time.Now()); got != c.want || suspect != c.suspect {
			t.Errorf("%+v: got %q, suspect %t", c, got, suspect)
		}
	}
}

func TestAStuckMonitorIsRestartedAtMostOnceAnHour(t *testing.T) {
	var m StuckMonitor
	s, now := slowOps("290 sec, mon.b has slow ops", "a b c", false), time.Now()
	m.Restarting("b", now)
	for after, want := range map[time.Duration]string{59 * time.Minute: "", time.Hour: "b"} {
		if got := m.Find(s, now.Add(after)); got != want {
			t.Errorf("after %s: got %q, want %q", after, got, want)
		}
	}
}

func TestTwoStuckMonitorsAreRestartedInTurn(t *testing.T) {
	var m StuckMonitor
	s, now := slowOps("306 sec, daemons [mon.a,mon.b] have slow ops.", "a b c", false), time.Now()
	m.Restarting("a", now)
	for after, want := range map[time.Duration]string{59 * time.Second: "", time.Minute: "b"} {
		if got := m.Find(s, now.Add(after)); got != want {
			t.Errorf("after %s: got %q, want %q", after, got, want)
		}
	}
}

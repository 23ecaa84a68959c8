package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

func slowOps(summary, quorum string, muted bool) (s commands.Status) {
	check := commands.Check{Muted: muted}
	check.Summary.Message = "1 slow ops, oldest one blocked for " + summary
	s.Health.Checks, s.Quorum = map[string]commands.Check{"SLOW_OPS": check}, strings.Fields(quorum)
	return s
}

// opAges has the ages of each monitor's operations, in seconds. A monitor without an entry does not respond.
type opAges map[string][]float64

func (a opAges) TellMonitor(ctx context.Context, id string, _ map[string]any) ([]byte, error) {
	ages, responds := a[id]
	if !responds {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return nil, fault.New(fault.Unavailable, "timed out")
	}
	var ops []string
	for _, age := range ages {
		ops = append(ops, fmt.Sprintf(`{"description":"log(1 entries)","age":%v}`, age))
	}
	return fmt.Appendf(nil, `{"ops":[%s],"num_ops":%d}`, strings.Join(ops, ","), len(ops)), nil
}

var allStuck = opAges{"a": {290.5}, "b": {290.5}, "c": {290.5}}

func TestAMonitorIsStuckIfAnOperationIsOldAndOtherDaemonsWork(t *testing.T) {
	for _, c := range []struct {
		summary, quorum string
		muted           bool
		want            string
	}{
		{"290 sec, mon.b has slow ops", "a b c", false, "b"},
		{"89 sec, mon.b has slow ops", "a b c", false, ""},
		{"290 sec, mon.b has slow ops", "a b", false, ""},
		{"290 sec, mon.b has slow ops", "a b c", true, ""},
		{"290 sec, osd.1 has slow ops", "a b c", false, ""},
		{"290 sec, daemons [mon.a,mon.b] have slow ops.", "a b c", false, "a"},
		{"290 sec, daemons [mon.a,mon.b,mon.c] have slow ops.", "a b c", false, ""},
		{"290 sec, daemons [mon.a,osd.1] have slow ops.", "a b c", false, ""},
		{"290 sec, daemons [osd.1,mon.b] have slow ops.", "a b c", false, ""},
	} {
		var m StuckMonitor
		if got, _, err := m.Find(t.Context(), allStuck, slowOps(c.summary, c.quorum, c.muted), time.Now()); got != c.want || err != nil {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
		if s := slowOps(c.summary, c.quorum, c.muted); isSuspect(s, cmp.Or(c.want, "b")) != (c.want != "") || isSuspect(s, "c") {
			t.Errorf("%+v: isSuspect disagrees with Find", c)
		}
	}
}

func TestOnlyAMonitorWhoseOwnOperationIsOldIsStuck(t *testing.T) {
	s := slowOps("290 sec, daemons [mon.a,mon.b] have slow ops.", "a b c", false)
	for _, c := range []struct {
		ages    opAges
		want    string
		wantErr error
	}{
		{opAges{"a": {35}, "b": {0.1, 95, 290.5}}, "b", nil},
		{opAges{"a": {89.9}, "b": nil}, "", nil}, // the status is outdated
		{opAges{"b": {290.5}}, "b", nil},
		{opAges{"b": {35}}, "", fault.Unavailable},
	} {
		synctest.Test(t, func(t *testing.T) {
			var m StuckMonitor
			got, op, err := m.Find(t.Context(), c.ages, s, time.Now())
			if got != c.want || !errors.Is(err, c.wantErr) || got != "" && op.AgeSeconds != 290.5 {
				t.Errorf("%+v: got %q, %+v, %v", c, got, op, err)
			}
		})
	}
}

func TestAStuckMonitorIsRestartedAtMostOnceAnHour(t *testing.T) {
	var m StuckMonitor
	s, now := slowOps("290 sec, mon.b has slow ops", "a b c", false), time.Now()
	m.Restarted("b", now)
	for after, want := range map[time.Duration]string{59 * time.Minute: "", time.Hour: "b"} {
		if got, _, err := m.Find(t.Context(), allStuck, s, now.Add(after)); got != want || err != nil {
			t.Errorf("after %s: got %q, %v; want %q", after, got, err, want)
		}
	}
}

func TestTwoStuckMonitorsAreRestartedInTurn(t *testing.T) {
	var m StuckMonitor
	s, now := slowOps("306 sec, daemons [mon.a,mon.b] have slow ops.", "a b c", false), time.Now()
	m.Restarted("a", now)
	for after, want := range map[time.Duration]string{59 * time.Second: "", time.Minute: "b"} {
		if got, _, err := m.Find(t.Context(), allStuck, s, now.Add(after)); got != want || err != nil {
			t.Errorf("after %s: got %q, %v; want %q", after, got, err, want)
		}
	}
}

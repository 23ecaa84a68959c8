package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

// world runs a Notifier on a simulated clock, with a store in memory and a sender that records.
type world struct {
	*Notifier

	t                *testing.T
	names            []string
	state            []byte
	saves            int
	loadErr, saveErr error
	sources          []Source
	down             bool // the target "a" refuses messages
	partly           bool // the target "a" refuses one recipient
	kind             Type // the type of the target "a"; "" is JSON
	attempts         int
	sent             map[string]*[]Message
}

func simulate(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, names: []string{"a"}, sent: map[string]*[]Message{"a": {}, "b": {}}}
		w.restart()
		test(w)
	})
}

func testSite() Site {
	return Site{Name: "nas", Command: func(words ...string) string { return "holdfast " + strings.Join(words, " ") }}
}

func (w *world) restart() {
	w.Notifier = New(Config{
		Site: testSite(), Store: w, Log: slog.New(slog.DiscardHandler),
		Observe: func(context.Context) []Source { return slices.Clone(w.sources) },
	})
	w.send = func(_ context.Context, t Target, m Message) error {
		if t.Name == "a" && w.down {
			w.attempts++
			return errors.New("refused")
		}
		*w.sent[t.Name] = append(*w.sent[t.Name], m)
		if t.Name == "a" && w.partly {
			return partialDelivery{error: errors.New("one recipient was refused")}
		}
		return nil
	}
}

func (w *world) Targets(context.Context) (list []Target, _ error) {
	for _, name := range w.names {
		list = append(list, Target{Name: name, Settings: Settings{Type: JSON}, URL: storage.NewSecret("http://127.0.0.1:1/never-contacted")})
	}
	if w.kind != "" {
		list[0].Type = w.kind
	}
	return list, nil
}

func (w *world) Load(context.Context) ([]byte, error) { return w.state, w.loadErr }

func (w *world) Save(_ context.Context, data []byte) error {
	w.saves++
	if w.saveErr == nil {
		w.state = data
	}
	return w.saveErr
}

// run lets time pass while the cluster has the given sources.
func (w *world) run(d time.Duration, sources ...Source) {
	w.sources = sources
	for end := time.Now().Add(d); time.Now().Before(end); {
		<-time.After(w.step(w.t.Context()))
	}
}

// got checks the messages that a target has received since the last call, and returns them.
func (w *world) got(name string, want ...string) []Message {
	w.t.Helper()
	list := *w.sent[name]
	*w.sent[name] = nil
	var got []string
	for _, m := range list {
		got = append(got, string(m.Event)+" "+m.Code+m.Plan)
		if m.Next == "" || m.Title == "" {
			w.t.Errorf("incomplete message: %+v", m)
		}
	}
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Fatalf("messages to %s (-want +got):\n%s", name, diff)
	}
	return list
}

func source(name string, list ...codes.Code) Source {
	s := Source{Name: name}
	for _, code := range list {
		s.Checks = append(s.Checks, health.Check{Code: string(code), Severity: health.Warn, Message: "it is broken"})
	}
	return s
}

func cluster(list ...codes.Code) Source { return source(ClusterSource, list...) }

const (
	osdDown    = "problem HF-OSD-DOWN"
	osdCleared = "cleared HF-OSD-DOWN"
	while      = 5 * time.Minute
)

func TestAProblemCausesOneMessageAndItsEndAnother(t *testing.T) {
	simulate(t, func(w *world) {
		note := cluster(codes.NoRedundancy)
		note.Checks[0].Severity = health.Info
		w.run(while, note)
		w.run(45*time.Second, cluster(codes.DaemonDown))
		w.run(while, cluster())
		w.run(45*time.Second, cluster(codes.DaemonDown))
		w.got("a")
		w.run(90*time.Second, cluster(codes.OSDDown))
		text, _ := codes.Explain(codes.OSDDown)
		if m := w.got("a", osdDown)[0]; m.Next != text.Fix || m.Title != "HF-OSD-DOWN: it is broken" || m.Cluster != "nas" {
			t.Errorf("%+v", m)
		}
		saves := w.saves
		w.run(48*time.Hour, cluster(codes.OSDDown))
		w.got("a")
		if w.saves != saves {
			t.Errorf("%d writes without a change", w.saves-saves)
		}
		w.run(while, cluster())
		w.got("a", osdCleared)
	})
}

func TestAFlappingCheckIsAnnouncedButSendsNoFlood(t *testing.T) {
	for _, period := range []time.Duration{30 * time.Second, time.Minute, 3 * time.Minute, 15 * time.Minute, 90 * time.Minute} {
		simulate(t, func(w *world) {
			for range 24 * time.Hour / period {
				w.run(period, cluster(codes.OSDDown))
				w.run(period, cluster())
			}
			w.run(7*time.Hour, cluster())
			if list := *w.sent["a"]; len(list) < 2 || len(list) > 8 || list[len(list)-1].Event != Cleared {
				t.Errorf("two days of flapping every %s: %d messages", period, len(list))
			}
			*w.sent["a"] = nil
			w.run(25*time.Hour, cluster())
			w.run(while, cluster(codes.OSDDown))
			w.run(while, cluster())
			w.got("a", osdDown, osdCleared)
		})
	}
}

func TestAnUnreadableSourceClearsNothing(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, source("node n1", codes.DiskFailing), cluster(codes.OSDDown))
		w.got("a", osdDown, "problem HF-DISK-FAILING")
		blind := cluster(codes.MonUnreachable)
		blind.Checks[0].Severity = health.Unknown
		w.run(time.Hour)
		w.run(time.Hour, Source{Name: "node n1", Partial: true}, blind, source("node n2"))
		w.run(time.Hour, Source{Name: "node n1", Unread: []codes.Code{codes.DiskFailing}}, cluster(codes.DataUnknown))
		w.got("a", "problem HF-MON-UNREACHABLE", "problem HF-DATA-UNKNOWN")
		w.run(while, cluster())
		m := w.got("a", "cleared HF-DATA-UNKNOWN", "cleared HF-MON-UNREACHABLE", osdCleared)[0]
		if !strings.Contains(m.Next, "not cleared yet: HF-DISK-FAILING on node n1") {
			t.Error(m.Next)
		}
	})
}

func TestASecondDiskAndAHigherSeverityAreAnnounced(t *testing.T) {
	simulate(t, func(w *world) {
		one, two := source("node n1", codes.DiskFailing), source("node n1", codes.DiskFailing, codes.DiskFailing)
		severe := source("node n1", codes.DiskFailing, codes.DiskFailing)
		severe.Checks[1].Severity = health.Err
		for _, s := range []Source{one, two, one, two, severe} {
			w.run(while, s)
		}
		w.got("a", "problem HF-DISK-FAILING", "worse HF-DISK-FAILING", "worse HF-DISK-FAILING", "worse HF-DISK-FAILING")
	})
}

func TestARestartNeitherRepeatsNorLosesMessages(t *testing.T) {
	simulate(t, func(w *world) {
		w.run(while, cluster(codes.OSDDown))
		w.restart()
		w.loadErr = fault.Unavailable
		w.run(while, cluster(codes.OSDDown))
		w.loadErr = nil
		w.run(while, cluster(codes.OSDDown))
		w.got("a", osdDown)
		w.down = true
		w.run(while, cluster(codes.OSDDown, codes.PoolFull))
		w.restart()
		<-time.After(72 * time.Hour)
		w.down = false
		w.run(time.Minute, cluster(codes.PoolFull)) // the time without observations is no evidence
		w.got("a", "problem HF-POOL-FULL")
		w.run(while, cluster(codes.PoolFull))
		w.got("a", osdCleared)
	})
}

func TestTheStateKeepsUnknownFields(t *testing.T) {
	simulate(t, func(w *world) {
		w.state = []byte(`{"targets": {"a": {"later": 1}}}`)
		w.run(time.Hour, cluster(codes.HostFull))
		w.got("a", "problem HF-HOST-FULL")
		if state := string(w.state); !strings.Contains(state, `"later":1`) || !strings.Contains(state, "HF-HOST-FULL") {
			t.Errorf("got %s", state)
		}
	})
}

func TestMessagesAreSentWithADamagedOrUnwritableState(t *testing.T) {
	simulate(t, func(w *world) {
		w.state, w.saveErr = []byte(`{"targets": {"a": `), errors.New("no space left")
		w.run(time.Hour, cluster(codes.HostFull))
		w.got("a", "problem HF-HOST-FULL")
		w.saveErr = nil
		w.run(while, cluster(codes.HostFull))
		w.restart()
		w.run(while, cluster(codes.HostFull))
		w.got("a")
	})
}

func TestAFailedDeliveryIsRetriedWithBackoffAndShown(t *testing.T) {
	simulate(t, func(w *world) {
		w.names, w.down = []string{"a", "b"}, true
		w.run(time.Hour, cluster(codes.OSDDown, codes.NotifyFailing))
		w.run(time.Hour, cluster(codes.NotifyFailing))
		w.got("b", osdDown, "problem HF-NOTIFY-FAILING", osdCleared)
		list, _ := w.Statuses()
		checks := Checks(list, w.Site)
		if w.attempts < 10 || w.attempts > 15 || len(checks) != 1 || checks[0].Message != "cannot notify a (2 messages queued): refused" {
			t.Errorf("%d attempts, %+v", w.attempts, checks)
		}
		w.down = false
		if err := w.Test(w.t.Context(), "a"); err != nil {
			t.Fatal(err)
		}
		w.run(time.Second, cluster())
		w.got("a", "test ", osdDown, osdCleared)
		w.run(while, cluster())
		w.got("b", "cleared HF-NOTIFY-FAILING")
		if err := w.Test(w.t.Context(), "c"); !errors.Is(err, fault.NotFound) {
			t.Error(err)
		}
	})
}

func TestFailedTestIsAFailedDelivery(t *testing.T) {
	simulate(t, func(w *world) {
		for _, w.down = range []bool{true, false} {
			_ = w.Test(w.t.Context(), "a")
			w.restart()
			w.run(time.Second, cluster())
			if list, _ := w.Statuses(); (len(Checks(list, w.Site)) == 1) != w.down {
				t.Errorf("after a test that failed (%t): %+v", w.down, list)
			}
		}
	})
}

func TestBurstsAndQueuesAreBounded(t *testing.T) {
	simulate(t, func(w *world) {
		w.down = true
		var nodes []Source
		for range 5 {
			for range 30 {
				nodes = append(nodes, source(fmt.Sprint("node n", len(nodes)), codes.DiskWorn))
			}
			w.run(while, nodes...)
		}
		w.down = false
		w.run(time.Hour, nodes...)
		list := *w.sent["a"]
		if len(list) != maxQueued || list[0].Dropped != 10 || list[maxQueued-1].Title != "21 more changes" {
			t.Errorf("%d messages: %+v", len(list), list)
		}
	})
}

func TestAPlanIsAnnouncedWhenItWaitsAndWhenItEnds(t *testing.T) {
	simulate(t, func(w *world) {
		old := Plan{ID: "old", Phase: plan.Completed, Ended: time.Now().Add(-time.Hour)}
		plans := func(list ...Plan) Source { return Source{Name: "plans", Plans: append(list, old)} }
		w.run(30*time.Second, plans(Plan{ID: "quick", Phase: plan.Proposed}))
		w.run(while, plans(Plan{ID: "p", Phase: plan.Proposed}))
		w.restart()
		w.run(while)
		w.run(while, plans(Plan{ID: "p", Phase: plan.Proposed}))
		if m := w.got("a", "plan-waits p")[0]; !strings.Contains(m.Next, "`holdfast plan approve p`") {
			t.Error(m.Next)
		}
		done := Plan{ID: "p", Phase: plan.Completed, Ended: time.Now()}
		w.restart()
		<-time.After(72 * time.Hour)
		w.run(while, plans(done))
		recent := Plan{ID: "q", Phase: plan.Abandoned, Ended: time.Now()}
		for range 3 {
			w.run(12*time.Hour, plans(done, recent))
			w.restart()
		}
		w.got("a", "plan-ended p", "plan-ended q")
		for i := range 20 {
			w.run(time.Hour, plans(Plan{ID: fmt.Sprint("advice", i), Phase: plan.Proposed, Advice: true}))
		}
		w.got("a", "plan-waits advice0")
	})
}

func FuzzState(f *testing.F) {
	f.Add(`{"targets":{"a":{"problems":{"x":null,"y":{"count":1,"returns":-1,"source":"cluster"}},"plans":{"cluster":null}},"b":null}}`)
	f.Add(`{"targets":null}`)
	f.Fuzz(func(t *testing.T, state string) {
		simulate(t, func(w *world) {
			w.state = []byte(state)
			w.run(while, cluster())
		})
	})
}

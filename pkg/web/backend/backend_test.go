package backend

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// machine is a cluster without coordinators. Tests change it between overviews, while no read is running.
type machine struct {
	mu       sync.Mutex
	node     agentapi.Node
	stored   storage.Bytes
	hung     bool // Ceph does not respond
	noAgent  bool
	starting bool
	initial  []model.Event
	history  []byte
	tokens   []string
}

func (m *machine) start(t *testing.T, changes ...func(*Config)) *Backend {
	c := Config{
		Cluster: func(ctx context.Context) (c Cluster, _ error) {
			m.mu.Lock()
			hung, stored := m.hung, m.stored
			m.mu.Unlock()
			if hung {
				<-ctx.Done()
				return c, ctx.Err()
			}
			c.Status.Health, c.Snapshot.At, c.InTransition = health.OK, time.Now(), m.starting
			c.Snapshot.Status.PGMap.Total, c.Snapshot.Status.PGMap.Used = 1000, int64(stored)
			c.Snapshot.Pools = []ceph.PoolInfo{{Name: "rbd", Size: 1, Stored: stored, MaxAvail: 1000 - stored}}
			return c, nil
		},
		Nodes: func(context.Context) ([]agentapi.Node, error) {
			if m.noAgent {
				return nil, errors.New("the agent does not respond")
			}
			return []agentapi.Node{m.node}, nil
		},
		Storage:      func(context.Context) (model.Storage, error) { return model.Storage{}, nil },
		Coordinators: func(context.Context, string) (*coordinatorapi.Client, error) { return nil, errors.New("no leader") },
		OrderLocal: func(_ context.Context, _ agentapi.PlanReport, _ model.Verb, token string) error {
			m.tokens = append(m.tokens, token)
			return nil
		},
		Events: m.initial,
		Load:   func(context.Context) ([]byte, error) { return m.history, nil },
		Save:   func(_ context.Context, data []byte) error { m.history = data; return nil },
		Log:    slog.New(slog.DiscardHandler),
	}
	for _, change := range changes {
		change(&c)
	}
	b := New(t.Context(), c)
	t.Cleanup(b.Close)
	return b
}

func after(t *testing.T, b *Backend, d time.Duration) model.Overview {
	time.Sleep(d)
	o, err := b.Overview(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	synctest.Wait() // for the save
	return o
}

func TestAHungSourceDelaysNoOtherAndIsNeverHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, idle := range []time.Duration{2 * time.Second, time.Minute} {
			m := &machine{node: agentapi.Node{Name: "n"}}
			b := m.start(t)
			if o := after(t, b, 0); o.Health != health.OK || o.Source(model.FromCoordinators).Error != "no leader" {
				t.Fatalf("the first overview is %+v", o)
			}
			m.hung = true
			o := after(t, b, idle)
			for time.Since(o.Source(model.FromCeph).At) <= 15*time.Second {
				o = after(t, b, 2*time.Second)
			}
			if o.Health != health.Unknown || o.Source(model.FromCeph).Current() || !o.Source(model.FromAgents).Current() {
				t.Errorf("after %s the health is %s, and the sources are %+v", idle, o.Health, o.Sources)
			}
		}
	})
}

func TestACheckClearsOnlyOnEvidenceAndEventsOutliveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{node: agentapi.Node{Name: "n", Checks: []health.Check{{Code: "HF-DISK-FAILING", Severity: health.Err}}}}
		if o := after(t, m.start(t), 0); o.Health != health.Err {
			t.Errorf("the health with a failing disk is %s", o.Health)
		}
		m.noAgent, m.node.Checks = true, nil
		b := m.start(t)
		if o := after(t, b, time.Minute); len(o.Events) != 1 {
			t.Errorf("without an agent the events are %+v", o.Events)
		}
		m.noAgent, m.node.SilentSince = false, time.Now()
		if o := after(t, b, time.Minute); len(o.Events) != 1 {
			t.Errorf("with a silent agent the events are %+v", o.Events)
		}
		m.node.SilentSince = time.Time{}
		if o := after(t, b, time.Minute); len(o.Events) != 2 || o.Events[0].Kind != model.EventCleared {
			t.Errorf("the events are %+v", o.Events)
		}
	})
}

func TestAStartCausesNoEventsButAGapIsRecordedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{starting: true, node: agentapi.Node{Name: "n", Checks: []health.Check{{Code: "HF-MGR-DOWN"}}}}
		m.initial = []model.Event{{At: time.Now(), Kind: model.EventRaised, Code: "HF-SUPERVISOR-DOWN"}}
		for range 2 {
			if o := after(t, m.start(t), time.Minute); len(o.Events) != 1 || o.Events[0].Code != "HF-SUPERVISOR-DOWN" {
				t.Errorf("the events are %+v", o.Events)
			}
		}
	})
}

func TestADeadOSDIsNotResolvedByBeingMarkedOut(t *testing.T) {
	var seen admin.Snapshot
	seen.OSDMap.OSDs = []commands.OSD{{ID: 0, Up: 1, In: 1}, {ID: 1}}
	now := time.Now()
	o := &model.Overview{Sources: []model.Source{{Kind: model.FromCeph, At: now}, {Kind: model.FromAgents, At: now}}}
	s := &stored{Failing: map[string]string{"HF-OSD-DOWN": "1 osds down"}}
	if s.recordChecks(o, seen.Unresolved(), now) {
		t.Errorf("the events are %+v", s.Events)
	}
	seen.OSDMap.OSDs[1].State = []string{"destroyed", "exists"}
	if !s.recordChecks(o, seen.Unresolved(), now) {
		t.Error("the code stays after the OSD was destroyed")
	}
}

func TestAProblemThatBecameAnotherOneIsNotResolved(t *testing.T) {
	now := time.Now()
	o := &model.Overview{Sources: []model.Source{{Kind: model.FromCeph, At: now}, {Kind: model.FromAgents, At: now}}}
	o.Checks = []health.Check{{Code: "HF-DAEMON-CRASHLOOP", Severity: health.Warn}}
	s := &stored{Failing: map[string]string{"HF-DAEMON-DOWN": "osd.1 exited"}}
	s.recordChecks(o, nil, now)
	if len(s.Events) != 1 || s.Events[0].Kind != model.EventRaised {
		t.Errorf("the events are %+v", s.Events)
	}
	o.Checks = nil
	s.recordChecks(o, nil, now)
	if len(s.Events) != 2 || s.Events[1].Code != "HF-DAEMON-CRASHLOOP" {
		t.Errorf("the events are %+v", s.Events)
	}
}

func TestARememberedBrowserOutlivesARestartUntilItExpiresOrIsRevoked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{}
		act := func(verb model.Verb, id string) error {
			_, err := m.start(t).Act(t.Context(), model.Action{Verb: verb, Browser: model.Browser{ID: id}})
			return err
		}
		if err := errors.Join(act(model.RememberBrowser, "used"), act(model.RememberBrowser, "unused"),
			act(model.RememberBrowser, "revoked"), act(model.ForgetBrowser, "revoked")); err != nil {
			t.Fatal(err)
		}
		if act(model.RememberBrowser, "revoked") == nil {
			t.Error("a revoked login was remembered again")
		}
		after(t, m.start(t), 20*day)
		if err := act(model.RenewBrowser, "used"); err != nil || !errors.Is(act(model.RenewBrowser, "revoked"), fault.NotFound) {
			t.Errorf("renewal: %v", err)
		}
		if list := after(t, m.start(t), 20*day).Browsers; len(list) != 1 || list[0].ID != "used" {
			t.Errorf("the browsers are %+v", list)
		}
	})
}

func TestLogoutOutlivesARestartAndAnyNumberOfOtherLogouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, issued := &machine{}, time.Now()
		b := m.start(t)
		logOut := func(id string) {
			browser := model.Browser{ID: id, LoggedOutFor: 400 * day}
			if _, err := b.Act(t.Context(), model.Action{Verb: model.ForgetBrowser, Browser: browser}); err != nil {
				t.Fatal(err)
			}
		}
		after(t, b, time.Minute)
		logOut("first")
		if got := after(t, m.start(t), 0).Logouts; !got.Ends("first", issued) || got.Ends("other", issued) {
			t.Errorf("the logouts are %+v", got)
		}
		for i := range maxLogouts {
			logOut(strconv.Itoa(i))
		}
		if got := after(t, m.start(t), 40*day).Logouts; !got.Ends("first", issued) || got.Ends("new", time.Now()) || len(got.List) != maxLogouts {
			t.Errorf("%d logouts, and all before %s", len(got.List), got.AllBefore)
		}
	})
}

func TestTheForecastNeedsThreeDaysOfGrowth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{}
		b := m.start(t)
		var got []int
		for range 5 {
			m.stored += 10
			got = append(got, after(t, b, day).FullInDays)
		}
		m.stored = 5
		if diff := cmp.Diff([]int{0, 0, 0, 96, 95, 0}, append(got, after(t, b, day).FullInDays)); diff != "" {
			t.Error(diff)
		}
	})
}

func TestAPlanIsApprovedOnlyWithEverySerialNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := &plan.Plan{ID: "p", Disks: []plan.Disk{{ID: "b", Use: plan.Take}, {ID: "a", Use: plan.Release}, {ID: "c", Use: plan.Keep}}}
		m := &machine{node: agentapi.Node{
			Name: "n", Disks: []agentapi.Disk{{ID: "a", Serial: "S-1111"}, {ID: "b", Serial: "S-2222"}, {ID: "c", Serial: "S-3333"}},
			Plans: []agentapi.PlanReport{{ID: "p", Node: "n", Phase: plan.Proposed, Body: body, Local: true}},
		}}
		b := m.start(t)
		approve := func(typed map[plan.DiskID]string) error {
			_, err := b.Act(t.Context(), model.Action{Verb: model.Approve, Plan: "p", Typed: typed})
			return err
		}
		for _, typed := range []map[plan.DiskID]string{nil, {"b": "2222"}, {"a": "2222", "b": "1111"}, {"a": "a,b", "b": "a,b"}} {
			if err := approve(typed); !errors.Is(err, fault.Denied) {
				t.Errorf("%v: %v, want a refusal", typed, err)
			}
		}
		if err := approve(map[plan.DiskID]string{"a": "1111", "b": "S-2222"}); err != nil || !cmp.Equal(m.tokens, []string{"a,b"}) {
			t.Errorf("the agent got the tokens %v: %v", m.tokens, err)
		}
	})
}

func TestAnOSDIsNotDeletedByOneClick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := &plan.Plan{ID: "p", Disks: []plan.Disk{{ID: "a", Use: plan.Keep}}, Steps: []plan.Step{{Kind: "osd-purge"}}}
		m := &machine{node: agentapi.Node{Name: "n", Plans: []agentapi.PlanReport{{ID: "p", Phase: plan.Proposed, Body: body, Local: true}}}}
		if _, err := m.start(t).Act(t.Context(), model.Action{Verb: model.Approve, Plan: "p"}); !errors.Is(err, fault.Denied) {
			t.Errorf("Act returns %v", err)
		}
	})
}

func TestADisksNameIsStoredAndADamagedHistoryIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{node: agentapi.Node{Name: "n", Disks: []agentapi.Disk{{ID: "a"}}}}
		name := model.Action{
			Verb: model.Label, Node: "n", Disks: []storage.DiskID{"a"}, Name: "왼쪽 위", Seen: model.DiskSettings(agentapi.Disk{}),
		}
		if _, err := m.start(t).Act(t.Context(), name); err != nil {
			t.Fatal(err)
		}
		if got := after(t, m.start(t), 0).Nodes[0].Disks[0].Label; got != name.Name {
			t.Errorf("after a restart the disk is called %q", got)
		}
		name.Name = "from an older tab"
		if r, err := m.start(t).Act(t.Context(), name); err != nil || r.Changed["label"] != "왼쪽 위" ||
			bytes.Contains(m.history, []byte("older")) {
			t.Errorf("an outdated form: %+v, %v", r, err)
		}
		m.history = []byte(`{"version": 2}`)
		if _, err := m.start(t).Act(t.Context(), name); !errors.Is(err, fault.Invalid) || string(m.history) != `{"version": 2}` {
			t.Errorf("with a newer history: %v, %s", err, m.history)
		}
	})
}

package uplink

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/pki/pkitest"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// coordinators is a fake leader that has some plans and counts its calls.
type coordinators struct {
	v1.UnimplementedCoordinatorServer

	mu       sync.Mutex
	plans    map[plan.ID]*v1.Plan
	calls    map[string]int
	refuse   error // returned for every proposal
	work     *v1.Work
	denied   error // returned for a request for work
	orders   *v1.Orders
	reported []executor.Record
}

// called counts a call and holds the lock until the returned function is called.
func (c *coordinators) called(method string) func() {
	c.mu.Lock()
	c.calls[method]++
	return c.mu.Unlock
}

func (c *coordinators) count(method string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[method]
}

func (c *coordinators) GetPlan(_ context.Context, r *v1.GetPlanRequest) (*v1.Plan, error) {
	defer c.called("GetPlan")()
	if m, ok := c.plans[plan.ID(r.GetId())]; ok {
		return m, nil
	}
	return nil, fault.Status(fault.New(fault.NotFound, "there is no plan %s", r.GetId()))
}

func (c *coordinators) ListPlans(context.Context, *v1.ListPlansRequest) (*v1.ListPlansResponse, error) {
	defer c.called("ListPlans")()
	response := &v1.ListPlansResponse{}
	for _, m := range c.plans {
		if !isFinal(m) {
			response.Plans = append(response.Plans, m)
		}
	}
	return response, nil
}

func (c *coordinators) SetSubject(context.Context, *v1.SetSubjectRequest) (*v1.SetSubjectResponse, error) {
	defer c.called("SetSubject")()
	return &v1.SetSubjectResponse{}, nil
}

func (c *coordinators) ProposePlan(context.Context, *v1.ProposePlanRequest) (*v1.Plan, error) {
	defer c.called("ProposePlan")()
	return &v1.Plan{}, fault.Status(c.refuse)
}

func (c *coordinators) ChangePlan(_ context.Context, r *v1.ChangePlanRequest) (*v1.Plan, error) {
	defer c.called("ChangePlan " + r.GetId())()
	c.plans[plan.ID(r.GetId())] = &v1.Plan{Id: r.GetId(), Phase: "cancelled"}
	return &v1.Plan{}, nil
}

func (c *coordinators) TakeWork(context.Context, *v1.TakeWorkRequest) (*v1.Work, error) {
	defer c.called("TakeWork")()
	return c.work, fault.Status(c.denied)
}

func (c *coordinators) ReportStep(_ context.Context, r *v1.ReportStepRequest) (*v1.Orders, error) {
	defer c.called("ReportStep")()
	var record executor.Record
	if err := json.Unmarshal(r.GetRecord(), &record); err != nil {
		return nil, err
	}
	c.reported = append(c.reported, record)
	return c.orders, nil
}

// machine is a fake agent that records its orders and has a response for each plan.
type machine struct {
	mu     sync.Mutex
	plans  []agentapi.Plan
	orders []agent.Order
	take   map[plan.ID]func(context.Context) error
}

func (m *machine) Take(ctx context.Context, o agent.Order) (agentapi.Plan, error) {
	m.mu.Lock()
	if o.Plan != nil {
		o.ID = o.Plan.ID
	}
	m.orders = append(m.orders, o)
	do := m.take[o.ID]
	m.mu.Unlock()
	if do != nil {
		return agentapi.Plan{}, do(ctx)
	}
	return agentapi.Plan{}, nil
}

func (m *machine) Term() (uint64, error)           { return 4, nil }
func (m *machine) Plans() ([]agentapi.Plan, error) { return m.plans, nil }
func (m *machine) Outdated() []plan.ID             { return []plan.ID{"old", "taken", "mine"} }
func (m *machine) Changed() <-chan struct{}        { return nil }

// ordered returns the verbs of the orders for a plan.
func (m *machine) ordered(id plan.ID) (verbs []agentapi.Verb) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, o := range m.orders {
		if o.ID == id {
			verbs = append(verbs, o.Do)
		}
	}
	return verbs
}

// joined returns an uplink for node n1 that connects m to c.
func joined(t *testing.T, c *coordinators, m *machine) *Uplink {
	t.Helper()
	c.calls = map[string]int{}
	ca := pkitest.CA(t)
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	store := pkitest.Store(t, ca, pki.Identity{Role: pki.Coordinator, Name: "c1"})
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(store.Server(map[pki.Protocol][]pki.Role{pki.GRPC: {pki.Agent}}))))
	v1.RegisterCoordinatorServer(server, c)
	done := make(chan error)
	go func() { done <- server.Serve(l) }()
	client := coordinatorapi.New(pkitest.Store(t, ca, pki.Identity{Role: pki.Agent, Name: "n1"}), []string{l.Addr().String()})
	t.Cleanup(func() {
		client.Close()
		server.Stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return New(Config{
		Node: "n1", Client: client, Agent: m, Log: slog.New(slog.DiscardHandler),
		Records:   func(plan.ID) ([]executor.Record, error) { return nil, nil },
		Withdraw:  func(plan.ID) error { return nil },
		State:     func(context.Context, plan.Plan) (json.RawMessage, error) { return json.RawMessage(`{}`), nil },
		Inventory: func() disk.Inventory { return disk.Inventory{Generation: 1} },
	})
}

func local(id plan.ID, phase plan.Phase) agentapi.Plan {
	return agentapi.Plan{Plan: plan.Plan{ID: id, Subject: "stack " + string(id)}, Status: executor.Status{Plan: id, Phase: phase}}
}

func TestOnePlanThatCannotBeGivenUpKeepsNothingFromTheOthers(t *testing.T) {
	c := &coordinators{plans: map[plan.ID]*v1.Plan{
		"a": {Id: "a", Phase: "abandoned"}, "b": {Id: "b", Phase: "cancelled"}, "c": {Id: "c", Phase: "running", PausedBy: "admin/minji"},
	}}
	m := &machine{
		plans: []agentapi.Plan{local("a", plan.Running), local("b", plan.Running), local("c", plan.Running)},
		take: map[plan.ID]func(context.Context) error{
			"a": func(context.Context) error { return fault.New(fault.Precondition, "the stack is in use") },
		},
	}
	u := joined(t, c, m)
	for range 20 {
		if err := u.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if b, c := m.ordered("b"), m.ordered("c"); len(b) != 20 || b[0] != agentapi.Cancel || len(c) != 20 || c[0] != agentapi.Pause {
		t.Errorf("b is told %v, c %v", b, c)
	}
	if a := m.ordered("a"); len(a) == 0 || len(a) > 10 { // each order stops and restarts the plan's run
		t.Errorf("a is told %v", a)
	}
}

func TestADiskThatHangsKeepsNoOrderWaitingForEver(t *testing.T) {
	deadline := make(chan bool, 1)
	m := &machine{
		plans: []agentapi.Plan{local("a", plan.Running)},
		take: map[plan.ID]func(context.Context) error{"a": func(ctx context.Context) error {
			_, has := ctx.Deadline()
			deadline <- has
			return nil
		}},
	}
	u := joined(t, &coordinators{plans: map[plan.ID]*v1.Plan{"a": {Id: "a", Phase: "abandoned"}}}, m)
	if err := u.reconcile(t.Context()); err != nil || !<-deadline {
		t.Errorf("the agent may take as long as it likes: %v", err)
	}
}

func TestAProposalThatIsRefusedIsNotSentInEveryRound(t *testing.T) {
	c := &coordinators{refuse: fault.New(fault.Precondition, "too many plans wait")}
	u := joined(t, c, &machine{plans: []agentapi.Plan{local("p", plan.Proposed)}})
	for range 50 {
		if err := u.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.count("ProposePlan"); n == 0 || n > 10 {
		t.Errorf("it was sent %d times, and the state of its subject %d times", n, c.count("SetSubject"))
	}
	before := c.count("ProposePlan")
	u.Inventory = func() disk.Inventory { return disk.Inventory{Generation: 2} }
	if err := u.reconcile(t.Context()); err != nil || c.count("ProposePlan") != before+1 {
		t.Errorf("with other disks it was not sent again: %v", err)
	}
	u.Agent = &machine{}
	if err := u.reconcile(t.Context()); err != nil || len(u.refused) != 0 {
		t.Errorf("what has gone is remembered: %v, %v", u.refused, err)
	}
}

func TestAnAutomaticProposalDoesNotMakeTheUsersPlanStale(t *testing.T) {
	for age, wantSent := range map[time.Duration]int{time.Minute: 0, 2 * time.Hour: 1} {
		listed := func(id string, age time.Duration) *v1.Plan {
			return &v1.Plan{Id: id, Phase: "proposed", Subject: "osd 1 on n1", Proposed: timestamppb.New(time.Now().Add(-age))}
		}
		c := &coordinators{plans: map[plan.ID]*v1.Plan{"user": listed("user", age), "earlier": listed("earlier", 3*time.Hour)}}
		automatic := local("automatic", plan.Proposed)
		automatic.Plan.Subject = "osd 1"
		u := joined(t, c, &machine{plans: []agentapi.Plan{automatic}})
		u.bodies = map[plan.ID]plan.Plan{"user": {ID: "user", Subject: "osd 1"}, "earlier": {ID: "earlier", Subject: "osd 1"}}
		u.Automatic = func(id plan.ID) bool { return id == "automatic" }
		var reported, postponed []plan.ID
		u.Postpone = func(id plan.ID) error { postponed = append(postponed, id); return nil }
		u.State = func(_ context.Context, p plan.Plan) (json.RawMessage, error) {
			reported = append(reported, p.ID)
			return json.RawMessage(`{}`), nil
		}
		if err := u.reconcile(t.Context()); err != nil || c.count("ProposePlan") != wantSent || slices.Contains(reported, "earlier") {
			t.Errorf("beside a plan of %s ago: %d proposals, the states of %v, %v", age, c.count("ProposePlan"), reported, err)
		}
		if len(postponed) != 1-wantSent {
			t.Errorf("beside a plan of %s ago, %v were postponed", age, postponed)
		}
	}
}

func TestWhatIsOverIsAskedForOnce(t *testing.T) {
	c := &coordinators{plans: map[plan.ID]*v1.Plan{"done": {Id: "done", Phase: "completed"}}}
	u := joined(t, c, &machine{plans: []agentapi.Plan{local("done", plan.Paused), local("old", plan.Paused)}})
	for range 5 {
		if err := u.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if n := c.count("GetPlan"); n != 2 {
		t.Errorf("two plans were asked for %d times", n)
	}
}

func TestOutdatedProposalsAreTakenBack(t *testing.T) {
	c := &coordinators{plans: map[plan.ID]*v1.Plan{
		"old": {Id: "old", Phase: "proposed", ProposedBy: "agent/n1"}, "taken": {Id: "taken", Phase: "approved", ProposedBy: "agent/n1"},
		"mine": {Id: "mine", Phase: "proposed", ProposedBy: "admin/minji"},
	}}
	u := joined(t, c, &machine{})
	u.bodies = map[plan.ID]plan.Plan{"old": {Subject: "a"}, "mine": {Subject: "b"}}
	for range 3 {
		if err := u.reconcile(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if old, taken, mine := c.count("ChangePlan old"), c.count("ChangePlan taken"), c.count("ChangePlan mine"); old != 1 || taken != 0 ||
		mine != 0 {
		t.Errorf("taken back: an old one %d times, one that was approved %d times, a person's %d times", old, taken, mine)
	}
}

func TestWorkIsTakenToldAndGivenBack(t *testing.T) {
	p, err := plan.Plan{Subject: "stack media", What: "grow", Parent: "0", State: []byte(`{}`), Steps: []plan.Step{
		{Kind: "a", What: "a", Executor: "node", Args: []byte(`{}`)}, {Kind: "a", What: "b", Executor: "node", Args: []byte(`{}`)},
	}}.Seal(1)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	c := &coordinators{
		plans:  map[plan.ID]*v1.Plan{p.ID: {Id: string(p.ID), Phase: "approved", Worker: "n1", Approved: timestamppb.Now()}},
		work:   &v1.Work{Lease: &v1.Lease{Holder: "n1", Term: 9}, Plan: body, Records: []byte(`[]`)},
		denied: fault.New(fault.Precondition, "it is paused"),
	}
	m := &machine{}
	u := joined(t, c, m)
	if err := u.reconcile(t.Context()); err != nil || u.work != nil || len(m.orders) != 0 {
		t.Fatalf("without a lease: %v, %v", m.orders, err)
	}
	c.denied, c.orders = nil, &v1.Orders{Lease: &v1.Lease{Holder: "n1", Term: 9}}
	journal := []executor.Record{{Event: executor.StepBegun}}
	u.Records = func(plan.ID) ([]executor.Record, error) { return journal, nil }
	running := local(p.ID, plan.Running)
	m.plans = []agentapi.Plan{running}
	if err := u.reconcile(t.Context()); err != nil || u.work == nil || !slices.Equal(m.ordered(p.ID), []agentapi.Verb{agentapi.Approve}) ||
		m.orders[0].Term != 9 {
		t.Fatalf("with a lease: %v, %v", m.orders, err)
	}
	journal = append(journal, executor.Record{Event: executor.StepVerified})
	c.orders = &v1.Orders{Phase: "cancelled"} // the lease ends with this report
	if err := u.reconcile(t.Context()); err != nil || u.work != nil || len(c.reported) != 2 || c.reported[1].Event != executor.StepVerified {
		t.Fatalf("after the last step: %v, %v", c.reported, err)
	}
	c.plans[p.ID] = &v1.Plan{Id: string(p.ID), Phase: "cancelled"}
	if err := u.reconcile(t.Context()); err != nil || !slices.Contains(m.ordered(p.ID), agentapi.Cancel) {
		t.Errorf("what was cancelled meanwhile goes on: %v, %v", m.orders, err)
	}
}

func TestWhatTheAgentRefusesStopsThePlan(t *testing.T) {
	p, err := plan.Plan{
		Subject: "stack media", What: "grow", Parent: "0", State: []byte(`{}`), Steps: []plan.Step{
			{Kind: "a", What: "a", Executor: "node", Args: []byte(`{}`)},
		},
	}.Seal(1)
	if err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	c := &coordinators{
		plans:  map[plan.ID]*v1.Plan{p.ID: {Id: string(p.ID), Phase: "approved", Worker: "n1"}},
		work:   &v1.Work{Lease: &v1.Lease{Holder: "n1", Term: 9}, Plan: body, Records: []byte(`null`)},
		orders: &v1.Orders{Phase: "stopped"},
	}
	m := &machine{take: map[plan.ID]func(context.Context) error{
		p.ID: func(context.Context) error { return errors.New("the stack has changed") },
	}}
	u := joined(t, c, m)
	if err := u.reconcile(t.Context()); err != nil || len(c.reported) != 1 || c.reported[0].Event != executor.Stopped || u.work != nil {
		t.Errorf("%v, %v", c.reported, err)
	}
}

func TestProposalIsWithdrawnWhenAnotherPlanTakesItsDisk(t *testing.T) {
	waiting := func(id string) *v1.Plan { return &v1.Plan{Id: id, Phase: "proposed", ProposedBy: "agent/n1"} }
	takes := func(id plan.DiskID) []plan.Disk { return []plan.Disk{{ID: id, Use: plan.Take}} }
	done := local("done", plan.Completed)
	done.Plan.Disks, done.Status.Step, done.Status.Moved = takes("d1"), 1, time.Now()
	c := &coordinators{plans: map[plan.ID]*v1.Plan{"twin": waiting("twin"), "other": waiting("other")}}
	u := joined(t, c, &machine{plans: []agentapi.Plan{done}})
	u.bodies = map[plan.ID]plan.Plan{"twin": {Subject: "a", Disks: takes("d1")}, "other": {Subject: "b", Disks: takes("d2")}}
	if err := u.reconcile(t.Context()); err != nil || c.count("ChangePlan twin") != 1 || c.count("ChangePlan other") != 0 {
		t.Errorf("the calls are %v: %v", c.calls, err)
	}
}

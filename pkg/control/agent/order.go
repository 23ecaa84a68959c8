package agent

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
)

// Order is an authorised request to act on a plan.
type Order struct {
	// Term is 0 for an order from a local administrator. For an order from the coordinators' leader it is positive, and increases with each
	// lease.
	Term uint64
	Do   agentapi.Verb
	ID   plan.ID
	// Plan is the proposed plan. An approval may include it too.
	Plan  *plan.Plan
	Token string // the token by which the user confirms the affected disks
	Done  int    // for Resume: the number of steps that the coordinators know to be verified
}

// Take executes an order. It returns fault.Aborted if the order's term is older than the newest term that this node has seen. All other
// errors come from package ledger.
func (a *Agent) Take(ctx context.Context, o Order) (agentapi.Plan, error) {
	a.orders.Lock()
	defer a.orders.Unlock()
	if err := a.mayOrder(o); err != nil {
		return agentapi.Plan{}, err
	}
	if !a.mayRun() {
		return agentapi.Plan{}, fault.New(fault.Unavailable, "the agent cannot run plans yet: %s", a.waitReason())
	}
	if err := a.executeOrder(ctx, &o); err != nil {
		return agentapi.Plan{}, err
	}
	a.Log.Info("order accepted", "verb", o.Do, logging.KeyPlan, o.ID, "term", o.Term)
	a.set(func() { delete(a.refused, o.ID) })
	e, err := a.Ledger.Find(o.ID)
	if errors.Is(err, fault.NotFound) && o.Do == agentapi.Cancel {
		return agentapi.Plan{Status: executor.Status{Plan: o.ID, Phase: plan.Cancelled}}, nil
	}
	if err != nil {
		return agentapi.Plan{}, err
	}
	return a.view(e), nil
}

// mayOrder refuses an order that lacks authority. Any local user may propose, because a proposal changes nothing.
func (a *Agent) mayOrder(o Order) error {
	if o.Term == 0 && o.Do == agentapi.Propose {
		return nil
	}
	if o.Term == 0 && a.Coordinated {
		return fault.New(fault.Aborted,
			"this node is controlled by the coordinators: send the command to them (holdfast plan --certs DIR, with an admin certificate)")
	}
	return a.terms.accept(o.Term)
}

// Term returns the newest term that this node has seen, or 0 if it never had a coordinator.
func (a *Agent) Term() (uint64, error) { return a.terms.newest() }

// executeOrder performs the order's action, and sets o.ID to the plan's full ID.
func (a *Agent) executeOrder(ctx context.Context, o *Order) error {
	if o.Plan != nil {
		o.ID = o.Plan.ID
		if _, err := a.Ledger.Propose(*o.Plan); err != nil {
			return err
		}
	}
	e, err := a.Ledger.Find(o.ID)
	if err != nil {
		return err
	}
	o.ID = e.Plan.ID
	switch o.Do {
	case agentapi.Propose:
		return nil
	case agentapi.Approve:
		return a.Ledger.Approve(e.Plan, o.Token)
	case agentapi.Pause:
		return a.Ledger.Ask(o.ID, journal.WishPause)
	case agentapi.Cancel:
		return a.Ledger.Ask(o.ID, journal.WishCancel)
	case agentapi.Resume:
		return a.resume(e, o.Done)
	case agentapi.Abandon:
		return a.abandon(ctx, e, o.Token)
	default:
		return fault.New(fault.Invalid, "unknown order %q", o.Do)
	}
}

// resume lets a plan continue. If the plan has stopped, resume also records in the journal that it should run again.
func (a *Agent) resume(e ledger.Entry, done int) error {
	if err := a.Ledger.Resume(e.Plan.ID); err != nil {
		return err
	}
	if e.Status.Phase == plan.Running || e.Status.Phase == plan.Waiting {
		return nil
	}
	return a.Ledger.Again(e.Plan.ID, a.Now(), done)
}

// abandon stops the plan if it is running, and then abandons it permanently.
func (a *Agent) abandon(ctx context.Context, e ledger.Entry, token string) error {
	if !ledger.Approved(e.Plan, token) {
		return fault.New(fault.Denied, "the token %q does not match the plan: it must be %s", token, e.Plan.Token())
	}
	if e.Status.Phase == plan.Proposed {
		return a.Ledger.Ask(e.Plan.ID, journal.WishCancel)
	}
	a.mu.Lock()
	running, stop, done := a.running == e.Plan.ID, a.stop, a.planDone
	a.mu.Unlock()
	if running {
		// The plan must not restart before it is abandoned.
		a.set(func() { a.refused[e.Plan.ID] = fault.New(fault.Aborted, "the plan is being abandoned") })
		stop()
		select {
		case <-done:
		// A hung disk must not block other orders. If the wait times out, the plan continues, and the user can retry abandoning it.
		case <-ctx.Done():
			a.set(func() { delete(a.refused, e.Plan.ID) })
			return fmt.Errorf("wait for plan %s to stop running: %w", e.Plan.ID, ctx.Err())
		}
	}
	err := a.Worker.Abandon(ctx, e.Plan.ID, "abandoned on request")
	if err != nil && running {
		a.set(func() { delete(a.refused, e.Plan.ID) }) // the plan continues
	}
	return err
}

func (a *Agent) mayRun() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.locked
}

func (a *Agent) waitReason() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.waiting
}

// terms uses a file to store the newest term that this node has seen, so that the agent still rejects a former leader after a restart.
type terms struct {
	book ledger.Ledger

	mu   sync.Mutex
	read bool
	term uint64
}

// newest returns the newest term that was seen, or 0 if the node never had a coordinator.
func (t *terms) newest() (uint64, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.known()
}

// known is like newest, but the caller must hold the lock.
func (t *terms) known() (uint64, error) {
	if t.read {
		return t.term, nil
	}
	n, err := t.book.Term()
	t.read, t.term = err == nil, n
	return n, err
}

// accept refuses a term that is older than the newest known term. It stores a newer term before any order from that term is executed.
func (t *terms) accept(term uint64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	newest, err := t.known()
	switch {
	case err != nil:
		return err
	case term < newest && term == 0:
		return t.book.Own()
	case term < newest:
		return fault.New(fault.Aborted, "the request is from a former coordinator leader: its term %d is older than the current term %d. If "+
			"the coordinators were recreated, remove %s and restart the agent", term, newest, t.book.TermFile())
	case term == newest:
		return nil
	}
	if err := journal.Save(t.book.TermFile(), strconv.FormatUint(term, 10)+"\n"); err != nil {
		return err
	}
	t.term = term
	return nil
}

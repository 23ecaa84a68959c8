// Package uplink connects a node's agent to the coordinators. It sends them the inventory and local proposals, takes the work that they
// assign to this node, and reports its progress.
//
// Invariant: the uplink gives the agent an order in only two cases. Either it holds a lease from the coordinators, or it relays a decision
// from a leader that a majority has confirmed. It reports a step as started or done only if this node's journal shows that. The uplink can
// therefore be restarted at any point.
//
// The package must not import the implementation of steps, nor the coordinators' own packages.
package uplink

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// Agent receives the orders.
type Agent interface {
	Take(ctx context.Context, o agent.Order) (agentapi.Plan, error)
	// Term returns the newest term that the node has seen.
	Term() (uint64, error)
	// Plans returns all plans of the node.
	Plans() ([]agentapi.Plan, error)
	// Outdated returns the proposals that the agent has withdrawn.
	Outdated() []plan.ID
	// Changed returns a channel that is closed at the next change.
	Changed() <-chan struct{}
}

var _ Agent = (*agent.Agent)(nil)

// Config holds the dependencies of an uplink.
type Config struct {
	Node   string // the node's name, as in its certificate
	Client *coordinatorapi.Client
	Agent  Agent
	// Records returns the journal of a plan that was approved on this node, or nil if there is none.
	Records func(plan.ID) ([]executor.Record, error)
	// Withdraw removes a local proposal.
	Withdraw func(plan.ID) error
	// Automatic, unless nil, reports whether the agent has proposed a plan without a user's request.
	Automatic func(plan.ID) bool
	// Postpone removes an automatic proposal, so that the agent repeats it later. It is needed with Automatic.
	Postpone func(plan.ID) error
	// State returns the current state of a plan's subject. A plan is up to date if its parent is the hash of that state.
	State func(context.Context, plan.Plan) (json.RawMessage, error)
	// Inventory returns the latest inventory. Generation 0 means that there is none yet.
	Inventory func() disk.Inventory
	// Status, unless nil, provides the health checks that are reported with the inventory.
	Status func() (agentapi.Status, error)
	Log    *slog.Logger

	// Report returns the node's report for the web page, and Locate flashes a disk's light. If these callbacks are not set, no report is sent.
	Report func() ([]byte, error)
	Locate func(disk string) (method string, err error)
}

// Uplink is a node's connection to the coordinators.
type Uplink struct {
	Config

	boot         string        // identifies this series of inventory generations
	plansChanged chan struct{} // the coordinators reported a change
	plans        map[plan.ID]*v1.Plan
	bodies       map[plan.ID]plan.Plan
	// finalPhases caches the phase of each plan that started on this node and that the coordinators consider finished. The phase is "" if
	// the coordinators do not know the plan.
	finalPhases        map[plan.ID]string
	reportedHashes     map[string]string // the hash of each subject's last reported state
	refused            map[plan.ID]refusal
	reportedGeneration uint64    // the inventory generation for which subjects were last reported
	listedAt           time.Time // when plans were last listed
	work               *work
}

// New returns an uplink. Run starts it.
func New(cfg Config) *Uplink {
	return &Uplink{
		Config: cfg, boot: rand.Text(), plansChanged: make(chan struct{}, 1),
		bodies: map[plan.ID]plan.Plan{}, reportedHashes: map[string]string{}, refused: map[plan.ID]refusal{},
	}
}

const (
	listInterval      = 10 * time.Second // plans are listed even without a notification
	heartbeatInterval = time.Minute      // the inventory is reported even without a change
	callTimeout       = 15 * time.Second // the timeout for one response
	pause             = 500 * time.Millisecond
)

// Run keeps the agent in sync with the coordinators until ctx is done. If they are unreachable, Run keeps going, and started plans
// continue.
func (u *Uplink) Run(ctx context.Context) error {
	all, ctx := errgroup.WithContext(ctx)
	all.Go(func() error { return u.listen(ctx) })
	all.Go(func() error { return u.heartbeatLoop(ctx) })
	all.Go(func() error { return u.reconcileLoop(ctx) })
	all.Go(func() error { return u.reportLoop(ctx) })
	return all.Wait()
}

// reconcileLoop repeatedly reconciles the agent with the coordinators.
func (u *Uplink) reconcileLoop(ctx context.Context) error {
	last := ""
	for {
		changed := u.Agent.Changed()
		text := ""
		if err := u.reconcile(ctx); err != nil && ctx.Err() == nil {
			text = err.Error()
			if text != last {
				u.Log.Warn("coordinators", logging.KeyError, err)
			}
		}
		if text == "" && last != "" {
			u.Log.Info("the coordinators are responding again")
		}
		last = text
		if !wait.For(ctx, pause) { // changes come in bursts
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-u.plansChanged:
			u.listedAt = time.Time{}
		case <-time.After(listInterval / 2):
		}
	}
}

// reconcile runs one pass of reconciling the agent with the coordinators.
func (u *Uplink) reconcile(ctx context.Context) error {
	local, err := u.Agent.Plans()
	if err != nil {
		return err
	}
	errs := []error{u.forwardProposals(ctx, local), u.listPlans(ctx)}
	if errs[1] == nil {
		errs = append(errs, u.reportSubjects(ctx), u.withdraw(ctx, local), u.applyDecisions(ctx, local), u.leaseNext(ctx, local))
	}
	return errors.Join(append(errs, u.report(ctx))...)
}

// call calls the leader.
func call[T any](
	ctx context.Context, u *Uplink, do func(context.Context, coordinatorapi.Member, ...coordinatorapi.CallOption) (T, error),
) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return coordinatorapi.Call(ctx, u.Client, do)
}

// heartbeatLoop reports the inventory on each change, and periodically.
func (u *Uplink) heartbeatLoop(ctx context.Context) error {
	var generation uint64
	var at time.Time
	var reported *agentapi.Health
	for {
		changed, health := u.Agent.Changed(), u.health()
		due := time.Since(at) >= heartbeatInterval || !sameProblems(health, reported)
		if now := u.Inventory(); now.Generation > 0 && (now.Generation != generation || due) {
			if err := u.reportInventory(ctx, now, health); err == nil {
				generation, at, reported = now.Generation, time.Now(), health
			} else if ctx.Err() == nil {
				u.Log.Debug("cannot report the inventory", logging.KeyError, err)
			}
		}
		if !wait.For(ctx, pause) {
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(listInterval):
		}
	}
}

func (u *Uplink) reportInventory(ctx context.Context, i disk.Inventory, health *agentapi.Health) error {
	data, err := json.Marshal(agentapi.Inventory{Generation: i.Generation, Scanned: i.Scanned, Disks: i.Disks, Health: health})
	if err != nil {
		return err //nolint:wrapcheck // the program's own values
	}
	_, err = call(ctx, u,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ReportNodeResponse, error) {
			return api.ReportNode(ctx, &v1.ReportNodeRequest{Boot: u.boot, Generation: i.Generation, Inventory: data}, o...)
		})
	return err
}

// listen receives notifications of changed plans from the current leader.
func (u *Uplink) listen(ctx context.Context) error {
	for ctx.Err() == nil {
		for _, address := range u.Client.Addresses(ctx) {
			if err := u.listenAt(ctx, address); err != nil && ctx.Err() == nil {
				u.Log.Debug("cannot watch the coordinator's plans", "address", address, logging.KeyError, err)
			}
		}
		wait.For(ctx, pause)
	}
	return nil
}

func (u *Uplink) listenAt(ctx context.Context, address string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	api, err := u.Client.At(address)
	if err != nil {
		return err
	}
	stream, err := api.WatchPlans(ctx, &v1.WatchPlansRequest{})
	for err == nil {
		if _, err = stream.Recv(); err == nil {
			select {
			case u.plansChanged <- struct{}{}:
			default:
			}
		}
	}
	return err
}

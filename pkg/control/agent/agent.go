// Package agent manages a node's disks. It maintains their inventory, accepts plans, runs approved plans one at a time, resumes plans that
// an earlier agent started, and reports problems.
//
// Invariant: only an approved plan changes a disk's content. The agent refuses orders from a coordinator term that is older than the newest
// term it has seen. Without a plan, the agent only starts the stacks and OSDs that earlier plans created, and scrubs arrays.
//
// The package must not import the packages that implement steps or send orders.
package agent

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// Worker executes plans; runner.Machine implements it.
type Worker interface {
	// Run runs the remaining steps of an approved plan. It returns when the plan is done or has stopped, or ctx is done.
	Run(ctx context.Context, id plan.ID, watch func(executor.Status)) error
	// BringUp starts the stack that a plan created. It succeeds if the stack is already running.
	BringUp(ctx context.Context, last plan.Plan) error
	// Rejoin re-adds temporarily missing members to a stack's arrays. It returns their devices, even if it also returns an error.
	Rejoin(ctx context.Context, s stack.Stack) ([]string, error)
	// Sector returns the largest logical sector size that a new disk of a stack may have.
	Sector(s stack.Stack) (storage.Bytes, error)
	// Abandon gives up on a plan permanently, and records the state that the plan left behind.
	Abandon(ctx context.Context, id plan.ID, reason string) error
}

// Config holds the dependencies and settings of an agent.
type Config struct {
	Version, Node, DataDir string
	Ledger                 ledger.Ledger
	Worker                 Worker
	OSDs                   OSDs // nil for a node without OSDs
	// Inventory returns the latest inventory. Generation 0 means that there is none yet.
	Inventory func() disk.Inventory
	// Selected specifies which disks become OSDs automatically once they are free. nil means none.
	Selected *Selection
	// Failing returns the symptoms of a failing disk, or "" if it is healthy or not yet checked. If it is nil, no disk is checked.
	Failing func(storage.DiskID) string
	// Encrypt makes the OSDs of selected disks encrypted.
	Encrypt bool
	// TellLeft, if set, is called with the list of disks that do not become OSDs automatically, whenever that list changes. The list
	// excludes disks that already hold an OSD of this cluster (see the FSID field).
	TellLeft func(context.Context, []osd.Left) error
	FSID     string
	// Problems is an optional callback that returns the health checks of other components.
	Problems func() []health.Check
	// Examined is an optional callback that reports whether the result of Problems is complete.
	Examined   func() bool
	MetricsURL string
	// Coordinated is set if orders come only from the coordinators, and not from this machine's users.
	Coordinated bool
	// AllUp, if set, is called after each attempt to start the stacks, provided that all stacks are then running.
	AllUp func()
	// PlansDone, if set, is called when plans have run and no other is waiting. The plans may have changed the contents of disks.
	PlansDone func()
	// Expires returns when the node's certificate expires. It is nil without a certificate.
	Expires func() time.Time
	// Observed returns the monitor's latest observation. It may be nil.
	Observed func() Sight
	// Fits returns an error if a stack's plan adds a disk that the stack cannot use. It may be nil.
	Fits func(context.Context, plan.Plan) error
	// PlanFormat plans a file system for backups on a USB disk. It may be nil.
	PlanFormat func(context.Context, storage.DiskID) (plan.Plan, error)
	// Root is the directory that contains sys and dev. The default is "/".
	Root string
	Log  *slog.Logger
	Now  func() time.Time
}

// Agent is the agent of a node.
type Agent struct {
	Config

	mu            sync.Mutex
	wake          chan struct{} // closed and replaced on every change
	waiting       string        // the reason why no plan can run
	locked        bool          // this process holds the lock for running plans
	stacksStarted chan struct{} // closed after the first attempt to start all stacks
	running       plan.ID
	stop          context.CancelFunc // cancels the running plan
	planDone      chan struct{}      // closed when the running plan has returned
	live          map[plan.ID]executor.Status
	refused       map[plan.ID]error  // plans that failed to start
	down          map[string]error   // stacks that failed to start
	stuck         string             // the reason why the OSDs are not running
	proposed      map[plan.ID]bool   // plans that this agent has proposed; it never proposes them again
	lastErrors    map[string]string  // the last logged error for each topic
	growths       map[string]plan.ID // the latest growth proposal for each subject
	outdated      []plan.ID          // proposals that are obsolete or superseded
	// unplanned lists the failing or missing disks whose OSDs cannot get a removal plan yet.
	unplanned []osd.Left
	orders    sync.Mutex // serializes the orders
	terms     terms
	hardware  hardware
}

// hardware describes and locates the node's disks, and plans changes of them. It knows nothing about running plans.
type hardware struct {
	*Config

	locator locator
}

// New returns an agent. Run starts it.
func New(cfg Config) *Agent {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Observed == nil {
		cfg.Observed = func() Sight { return Sight{} }
	}
	if cfg.Failing == nil {
		cfg.Failing = func(storage.DiskID) string { return "" }
	}
	a := &Agent{
		Config: cfg, wake: make(chan struct{}), stacksStarted: make(chan struct{}), waiting: "the agent is starting",
		live: map[plan.ID]executor.Status{}, refused: map[plan.ID]error{}, down: map[string]error{}, proposed: map[plan.ID]bool{},
		lastErrors: map[string]string{},
		growths:    map[string]plan.ID{},
		terms:      terms{book: cfg.Ledger},
	}
	a.hardware.Config = &a.Config
	return a
}

// lockRetryInterval is how often the agent retries the lock that another process holds.
const lockRetryInterval = time.Second

// Run starts the existing stacks, and then runs approved plans until ctx is done. If that interrupts a plan, the next agent resumes it.
func (a *Agent) Run(ctx context.Context) error {
	unlock, err := a.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	defer func() { _ = a.hardware.locator.replace(nil) }() // a locate LED left on would later point to the wrong disk
	a.set(func() { a.locked, a.waiting = true, "" })
	disks := a.Inventory().Generation
	if err := a.bringUp(ctx, false); err != nil {
		return err
	}
	close(a.stacksStarted)
	a.rejoin(ctx)
	retry := time.NewTicker(stackRetryInterval)
	defer retry.Stop()
	for ran := false; ctx.Err() == nil; {
		changed := a.Changed()
		if now := a.Inventory().Generation; now != disks {
			disks = now
			a.retry(ctx)
		}
		list, err := a.Ledger.List()
		if err != nil {
			return err
		}
		if e, ok := ledger.Next(list, a.isRefused); ok {
			a.run(ctx, e.Plan)
			ran = true
			continue
		}
		if ran && a.PlansDone != nil {
			a.PlansDone()
		}
		ran = false
		select {
		case <-ctx.Done():
		case <-changed:
		case <-retry.C:
			a.retry(ctx)
		}
	}
	return nil
}

// DisksChanged notifies the agent of a new inventory.
func (a *Agent) DisksChanged() { a.set(func() {}) }

// stackRetryInterval is how often the agent retries starting stacks that are down and re-adding their missing disks, because an
// administrator may have fixed the cause. The agent also retries whenever the disks change.
const stackRetryInterval = time.Minute

func (a *Agent) retry(ctx context.Context) {
	if err := a.bringUp(ctx, true); err != nil {
		a.Log.Error("cannot restart the stacks", logging.KeyError, err)
	}
	a.rejoin(ctx)
}

// lock waits until no other process runs plans.
func (a *Agent) lock(ctx context.Context) (func(), error) {
	ticker := time.NewTicker(lockRetryInterval)
	defer ticker.Stop()
	for {
		unlock, err := journal.Lock(a.Ledger.Dir)
		if err == nil || !errors.Is(err, fault.Busy) {
			return unlock, err
		}
		a.set(func() { a.waiting = err.Error() })
		select {
		case <-ctx.Done():
			return func() {}, nil
		case <-ticker.C:
		}
	}
}

// bringUp starts all stacks. If again is true, it starts only the stacks that were down. One failure does not stop the others.
func (a *Agent) bringUp(ctx context.Context, again bool) error {
	stacks, err := a.Ledger.LastOfAll()
	if err != nil {
		return err
	}
	down := false
	for name, last := range stacks {
		before := a.startError(name)
		if again && before == nil {
			continue
		}
		err := a.Worker.BringUp(ctx, last)
		down = down || err != nil
		switch {
		case err == nil && before != nil:
			a.Log.Info("stack started", logging.KeyName, name)
		case err != nil && (before == nil || before.Error() != err.Error()):
			a.Log.Error("stack failed to start", logging.KeyName, name, logging.KeyError, err)
		default:
			continue
		}
		a.set(func() { a.down[name] = err })
	}
	if !down && a.AllUp != nil {
		a.AllUp()
	}
	return nil
}

func (a *Agent) startError(name string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.down[name]
}

// run runs one plan until it finishes or stops.
func (a *Agent) run(ctx context.Context, p plan.Plan) {
	ctx, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	a.set(func() { a.running, a.stop, a.planDone = p.ID, stop, done })
	a.Log.Info("plan started", logging.KeyPlan, p.ID, logging.KeyName, p.Subject)
	err := a.Worker.Run(ctx, p.ID, a.setLiveStatus)
	interrupted := ctx.Err() != nil
	stop()
	a.set(func() {
		a.running = ""
		delete(a.live, p.ID)
		if err != nil && !interrupted && !isRequestedStop(err) {
			a.refused[p.ID] = err
		}
	})
	close(done)
	switch {
	case err == nil:
		a.Log.Info("plan completed", logging.KeyPlan, p.ID, logging.KeyName, p.Subject)
	case interrupted || isRequestedStop(err):
		a.Log.Info("plan was paused, cancelled or interrupted", logging.KeyPlan, p.ID, logging.KeyName, p.Subject)
	default:
		a.Log.Error("plan failed", logging.KeyPlan, p.ID, logging.KeyName, p.Subject, logging.KeyError, err)
	}
}

// isRequestedStop reports whether a run stopped because it was paused or cancelled.
func isRequestedStop(err error) bool {
	return errors.Is(err, executor.ErrPaused) || errors.Is(err, executor.ErrCancelled)
}

func (a *Agent) setLiveStatus(s executor.Status) { a.set(func() { a.live[s.Plan] = s }) }

func (a *Agent) isRefused(id plan.ID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.refused[id] != nil
}

// set changes the agent's state and wakes all waiters.
func (a *Agent) set(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
	close(a.wake)
	a.wake = make(chan struct{})
}

// Changed returns a channel that is closed at the next change.
func (a *Agent) Changed() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wake
}

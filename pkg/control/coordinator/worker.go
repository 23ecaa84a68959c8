package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// Worker runs the coordinator's own steps. It is only active on the leader.
type Worker struct {
	Log      Log
	Registry executor.Registry
	// Trouble returns the reason why no further step may start now, or "". If Trouble is nil, steps may always start.
	Trouble func(context.Context) (string, error)
	// PoolTrouble is Trouble for plans that change pools. It ignores missing copies, which such plans cause and repair.
	PoolTrouble func(context.Context) (string, error)
	// Replanner is nil if this coordinator does not compute plans.
	Replanner Replanner
	Logger    *slog.Logger

	mu         sync.Mutex
	term       uint64                // the term in which the plans were checked
	lastChecks map[plan.ID]planCheck // the last checks of plans that are not running
	running    map[plan.ID]bool      // the plans that are being run or checked
	runs       sync.WaitGroup
}

const (
	leaseDuration   = time.Minute
	recheckInterval = time.Second // how often plans and the cluster's health are checked when nothing changes
	responseTimeout = 10 * time.Second
)

// Run works until ctx is done.
func (w *Worker) Run(ctx context.Context) error {
	w.running = map[plan.ID]bool{}
	defer w.runs.Wait()
	for {
		changed := w.Log.Changed()
		if term, leads := w.Log.Leads(); leads {
			if err := w.lead(ctx, term); err != nil && ctx.Err() == nil {
				w.Logger.Warn("coordinator worker failed", logging.KeyError, err)
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(recheckInterval):
		}
		if !wait.For(ctx, recheckInterval/4) { // limit how often the loop runs
			return nil
		}
	}
}

// lead checks the plans and runs those that may continue, for as long as this member is the leader of the given term. Plans for different
// subjects run concurrently, so a slow check of one plan does not delay the others.
func (w *Worker) lead(ctx context.Context, term uint64) error {
	w.enterTerm(term)
	if err := errors.Join(w.guard(ctx), w.finishCancellations(ctx)); err != nil {
		return err
	}
	var passedOn []fsm.Body
	w.Log.View(func(s *fsm.State) { passedOn = stageCommands(s) })
	if err := applyAs(ctx, w.Log, expansionAuthor, passedOn...); err != nil { // the other plans must still run
		w.Logger.Warn("cannot pause, resume or end a stage of an expansion", logging.KeyError, err)
	}
	for _, e := range w.claimDuePlans() {
		w.runs.Go(func() {
			defer w.markIdle(e.Plan.ID)
			if err := w.checkAndRun(ctx, term, e); err != nil && ctx.Err() == nil {
				w.Logger.Warn("coordinator worker failed", logging.KeyPlan, e.Plan.ID, logging.KeyError, err)
			}
		})
	}
	return nil
}

// enterTerm discards the results of plan checks from earlier terms, because another leader may have run the plans since.
func (w *Worker) enterTerm(term uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.term != term {
		w.term, w.lastChecks = term, map[plan.ID]planCheck{}
	}
}

// checkAndRun checks a plan, and runs it if it may continue.
func (w *Worker) checkAndRun(ctx context.Context, term uint64, e fsm.Entry) error {
	ctx, cancel := w.termContext(ctx, term)
	defer cancel()
	now, err := w.checkPlan(ctx, e, w.lastCheck(e.Plan.ID))
	if ctx.Err() != nil {
		return nil // the check was cancelled
	}
	goes := err == nil && !now.stuck && isRunnable(&e)
	now.due = time.Now().Add(staleCheckInterval)
	if goes {
		now = planCheck{} // running the plan invalidates the result of the check
	}
	w.mu.Lock()
	if w.term == term {
		w.lastChecks[e.Plan.ID] = now
	}
	w.mu.Unlock()
	if !goes {
		return err
	}
	return w.runWithLease(ctx, e.Plan)
}

// termContext returns a context that is cancelled when this member is no longer the leader of the term.
func (w *Worker) termContext(ctx context.Context, term uint64) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	w.runs.Go(func() {
		defer cancel()
		_ = wait.Until(ctx, recheckInterval, func() (bool, error) {
			now, leads := w.Log.Leads()
			return !leads || now != term, nil
		})
	})
	return ctx, cancel
}

// isRunnable reports whether a plan is approved, and neither paused nor cancelled.
func isRunnable(e *fsm.Entry) bool {
	return (e.Phase == plan.Approved || e.Phase == plan.Running) && e.Pause == nil && !e.Cancel
}

// lastCheck returns the last check of a plan.
func (w *Worker) lastCheck(id plan.ID) planCheck {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lastChecks[id]
}

// markIdle records that a plan is no longer being run or checked.
func (w *Worker) markIdle(id plan.ID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.running, id)
}

// runWithLease runs a plan's steps while it holds the lease and the plan is not stale.
func (w *Worker) runWithLease(ctx context.Context, p plan.Plan) error {
	a, err := w.apply(ctx, &fsm.TakeLease{Plan: p.ID, Holder: fsm.Coordinator, For: leaseDuration})
	if err != nil {
		return err
	}
	var work fsm.Work
	if err := a.Read(&work); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		w.watch(ctx, cancel, work)
	}()
	err = w.run(ctx, work)
	if ctx.Err() != nil {
		err = nil // the run was cancelled
	}
	cancel()
	<-watched
	return err
}

// watch cancels the run when the plan is cancelled, the lease is lost or the plan becomes stale. The coordinator's steps can be interrupted
// at any point: they are later resumed or cleaned up.
func (w *Worker) watch(ctx context.Context, cancel context.CancelFunc, work fsm.Work) {
	ticker, compare := time.NewTicker(recheckInterval), time.NewTicker(staleCheckInterval)
	defer ticker.Stop()
	defer compare.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			if !w.holdsLease(work) {
				cancel()
				return
			}
		case <-compare.C:
			if w.isStale(ctx, work.Plan) {
				cancel()
				return
			}
		}
	}
}

// holdsLease reports whether a lease is still valid and no cancellation was requested.
func (w *Worker) holdsLease(work fsm.Work) (holds bool) {
	w.Log.View(func(s *fsm.State) {
		e, ok := s.Plans[work.Plan.ID]
		holds = ok && e.Lease != nil && e.Lease.Term == work.Lease.Term && !e.Cancel
	})
	return holds
}

// claimDuePlans returns the plans that may continue or are due for a check, and marks them as running. It skips plans that are already
// running, and plans whose next step runs on a node.
func (w *Worker) claimDuePlans() (list []fsm.Entry) {
	var held []fsm.Entry
	w.Log.View(func(s *fsm.State) {
		for _, id := range slices.Sorted(maps.Keys(s.Plans)) {
			if e := s.Plans[id]; e.Held() && e.Worker() == fsm.Coordinator {
				held = append(held, fsm.Entry{
					Plan: e.Plan, Phase: e.Phase, Pause: e.Pause, Cancel: e.Cancel, Tidy: e.Tidy, Records: slices.Clone(e.Records),
				})
			}
		}
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	known := w.lastChecks
	w.lastChecks = map[plan.ID]planCheck{}
	for _, e := range held {
		was := known[e.Plan.ID]
		w.lastChecks[e.Plan.ID] = was
		if due := !time.Now().Before(was.due); !w.running[e.Plan.ID] && (due || !was.stuck && isRunnable(&e)) {
			w.running[e.Plan.ID] = true
			list = append(list, e)
		}
	}
	return list
}

// finishCancellations completes the cancellation of plans whose agent has died.
func (w *Worker) finishCancellations(ctx context.Context) error {
	var ids []plan.ID
	w.Log.View(func(s *fsm.State) {
		for _, id := range slices.Sorted(maps.Keys(s.Plans)) {
			if e := s.Plans[id]; e.Cancel && e.Worker() != fsm.Coordinator && e.Lease != nil && !e.Lease.Until.After(time.Now()) {
				ids = append(ids, id)
			}
		}
	})
	for _, id := range ids {
		if _, err := w.apply(ctx, &fsm.Cancel{Plan: id}); err != nil {
			return err
		}
	}
	return nil
}

func (w *Worker) apply(ctx context.Context, b fsm.Body) (fsm.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	a, err := w.Log.Apply(ctx, fsm.NewCommand(fsm.Coordinator, "", time.Now(), b))
	if err != nil {
		return a, err
	}
	return a, a.Err()
}

// run runs the coordinator's steps of a plan, starting at the current one.
func (w *Worker) run(ctx context.Context, work fsm.Work) error {
	j := &logJournal{worker: w, ctx: ctx, work: work}
	e := executor.Executor{Registry: w.Registry, Now: time.Now, Paused: j.shouldStop, ProgressInterval: 2 * recheckInterval}
	err := e.Run(ctx, work.Plan, j)
	if errors.Is(err, executor.ErrPaused) {
		return nil
	}
	if errors.Is(err, fault.Unsupported) && !j.stopped { // the plan could not start, so the executor has recorded nothing
		at, _ := executor.Reached(work.Records)
		err = errors.Join(err, j.Append(executor.Record{Event: executor.Stopped, Step: at, Error: err.Error()}))
	}
	if err != nil {
		return fmt.Errorf("plan %s: %w", work.Plan.ID, err)
	}
	return nil
}

// logJournal is a plan's journal in the coordinators' log.
type logJournal struct {
	worker  *Worker
	ctx     context.Context //nolint:containedctx // the journal lives as long as the run
	work    fsm.Work
	stopped bool // this worker may not start another step
}

var _ executor.Journal = (*logJournal)(nil)

// Records returns the records that the log had when the lease was granted.
func (j *logJournal) Records() []executor.Record { return j.work.Records }

// shouldStop reports whether the plan is paused or cancelled, or its next step is for another worker.
func (j *logJournal) shouldStop() bool { return j.stopped }

// Append commits a record. It omits the events that the state machine deduces itself: completed, paused and cancelled.
func (j *logJournal) Append(r executor.Record) error {
	switch r.Event {
	case executor.StepBegun, executor.StepProgress, executor.StepDone, executor.StepVerified, executor.Stopped:
	default:
		return nil
	}
	a, err := j.worker.apply(j.ctx, &fsm.ReportStep{
		Plan: j.work.Plan.ID, Holder: fsm.Coordinator, Term: j.work.Lease.Term, Record: r, For: leaseDuration,
	})
	if err != nil {
		return err
	}
	var o fsm.Orders
	if err := a.Read(&o); err != nil {
		return fmt.Errorf("read orders: %w", err)
	}
	j.stopped = o.Lease == nil || o.Rest != ""
	if o.Lease == nil && r.Event != executor.StepVerified && r.Event != executor.Stopped {
		return fault.New(fault.Aborted, "the lease on plan %s was lost", j.work.Plan.ID)
	}
	return nil
}

package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// Replanner replaces plans that a change of the cluster has made stale.
type Replanner interface {
	// Stale describes the cluster change that invalidates the rest of the plan. It returns "" if the plan is still valid.
	Stale(ctx context.Context, p plan.Plan, records []executor.Record) (string, error)
	// Finish cleans up after an interrupted plan, for example by unsetting the norebalance flag. The leader calls Finish only while the plan
	// is not running. Finish is idempotent.
	Finish(ctx context.Context, p plan.Plan, records []executor.Record) error
	// Again computes a new plan for the remaining work of p, based on the current cluster. Call it after Finish. It also returns the state
	// that the new plan was computed from. The new plan is nil if nothing is left to do.
	Again(ctx context.Context, p plan.Plan, records []executor.Record, backfills int) (*plan.Plan, json.RawMessage, error)
}

// staleCheckInterval is how often the cluster is compared with a plan.
const staleCheckInterval = 5 * time.Second

// The limits of the backoff after planning has failed. Planning takes seconds in a large cluster.
const (
	minReplanBackoff = 10 * time.Second
	maxReplanBackoff = 5 * time.Minute
)

// planCheck is the result of checking a plan that is not running. The zero value means that there was no check.
type planCheck struct {
	due time.Time // the time of the next check
	// stuck is set if the plan must not continue: the cluster has changed or does not respond, and there is no replacement yet.
	stuck   bool
	stale   string // the cluster change that made the plan stale
	why     string // why no replacement can be planned; empty before the first attempt
	backoff time.Duration
	retryAt time.Time // the time of the next attempt
}

// checkPlan checks a plan that is not running, given the result of the previous check. It first cleans up after the last run, even if the
// plan was paused or cancelled, because a resumed step starts over. It then completes a requested cancellation. Otherwise it supersedes the
// plan if the plan is stale and no user has paused it.
func (w *Worker) checkPlan(ctx context.Context, e fsm.Entry, was planCheck) (planCheck, error) {
	if err := w.cleanUpRun(ctx, e); err != nil {
		was.stuck = true
		if !errors.Is(err, fault.Unavailable) && ctx.Err() == nil {
			was.why = fmt.Sprintf("cannot clean up after the plan's last run: %v; the coordinator will retry once you fix the cause", err)
		}
		return was, fmt.Errorf("clean up after the plan's last run: %w", err)
	}
	switch {
	case e.Cancel:
		_, err := w.apply(ctx, &fsm.Cancel{Plan: e.Plan.ID})
		return planCheck{}, err
	case w.Replanner == nil, e.Phase == plan.Cancelled, e.Pause != nil && e.Pause.By != fsm.Coordinator:
		return planCheck{}, nil
	}
	stale, err := w.Replanner.Stale(ctx, e.Plan, e.Records)
	if err == nil && stale == "" {
		return planCheck{}, nil
	}
	was.stuck = true
	if err != nil {
		return was, fmt.Errorf("compare the cluster with the plan: %w", err)
	}
	return w.supersede(ctx, e, stale, was)
}

// cleanUpRun removes the temporary settings of a plan's run. It does so only once per run, even if the leader changes. If the same settings
// appear later, a user made them, and they must be kept.
func (w *Worker) cleanUpRun(ctx context.Context, e fsm.Entry) error {
	if _, started := executor.Reached(e.Records); w.Replanner == nil || !started || e.Tidy {
		return nil
	}
	if err := w.Replanner.Finish(ctx, e.Plan, e.Records); err != nil {
		return err
	}
	_, err := w.apply(ctx, &fsm.EndBegun{Plan: e.Plan.ID})
	return err
}

// supersede replaces a stale plan once the cluster is healthy enough.
func (w *Worker) supersede(ctx context.Context, e fsm.Entry, stale string, was planCheck) (planCheck, error) {
	if was.stale != stale {
		was = planCheck{stuck: true, stale: stale}
	}
	if time.Now().Before(was.retryAt) {
		return was, nil
	}
	if w.Trouble != nil {
		if problem, err := w.Trouble(ctx); err != nil || problem != "" {
			return was, err // Ceph is recovering, or an administrator must act first
		}
	}
	next, state, err := w.Replanner.Again(ctx, e.Plan, e.Records, w.backfills())
	if err == nil {
		_, err = w.apply(ctx, &fsm.Supersede{Plan: e.Plan.ID, Why: stale, State: state, By: next})
	}
	switch {
	case err == nil:
		w.Logger.Info("plan superseded", logging.KeyPlan, e.Plan.ID, "why", stale)
		return planCheck{}, nil
	case !errors.Is(err, fault.Unavailable) && ctx.Err() == nil:
		was.why = fmt.Sprintf("%s, and the remaining work cannot be planned: %v. Either fix the cause (the coordinator retries automatically), "+
			"or cancel and abandon the plan", stale, err)
	}
	was.backoff = min(max(2*was.backoff, minReplanBackoff), maxReplanBackoff)
	was.retryAt = time.Now().Add(was.backoff)
	return was, err
}

// backfills returns the default size of a plan's waves.
func (w *Worker) backfills() int {
	n := defaultBackfills
	w.Log.View(func(s *fsm.State) {
		if s.Throttle.Backfills > 0 {
			n = s.Throttle.Backfills
		}
	})
	return n
}

// isStale reports whether the cluster has changed in a way that invalidates the running plan. If the comparison fails, it returns false.
func (w *Worker) isStale(ctx context.Context, p plan.Plan) bool {
	if w.Replanner == nil {
		return false
	}
	records := w.records(p.ID)
	reason, err := w.Replanner.Stale(ctx, p, records)
	if err != nil && ctx.Err() == nil {
		w.Logger.Debug("cannot compare the cluster with the plan", logging.KeyError, err)
	}
	was, _ := executor.Reached(records)
	now, _ := executor.Reached(w.records(p.ID))
	return err == nil && reason != "" && now == was // if the journal has changed, the plan itself caused the change in the cluster
}

// records returns the journal of a plan.
func (w *Worker) records(id plan.ID) (records []executor.Record) {
	w.Log.View(func(s *fsm.State) {
		if e, ok := s.Plans[id]; ok {
			records = slices.Clone(e.Records)
		}
	})
	return records
}

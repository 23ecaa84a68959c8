package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
)

// expansionAuthor proposes and approves the stages of expansions.
const expansionAuthor = "expansion"

// quietWait is how long Ceph may peer and report between two stages before that counts as a delay.
const quietWait = 15 * time.Second

// Expansions runs the steps of kind expansion.Kind. A step proposes one stage after the other, and the Worker runs them as plans.
// Everything that a step needs is in the log, so the next leader continues it.
type Expansions struct {
	Log Log
	// Next is expansion.Planner.Next.
	Next func(context.Context, expansion.Request) (expansion.Stage, error)

	planning sync.Mutex // concurrent expansions share their stages, so only one plans at a time
}

// NewStep implements executor.Make.
func (x *Expansions) NewStep(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
	step := &expandStep{Expansions: x, args: s.Args, report: report}
	if err := json.Unmarshal(s.Args, &step.consent); err != nil {
		return nil, fault.New(fault.Invalid, "decode the step that expands the pools: %w", err)
	}
	return step, nil
}

type expandStep struct {
	*Expansions

	args    json.RawMessage
	consent expansion.Consent
	pace    pace
	report  func(executor.Progress)
	started time.Time // by the log's clock
}

// Check implements executor.Step. Do returns quickly if nothing is left.
func (*expandStep) Check(context.Context) (executor.State, error) { return executor.Begun, nil }

// Verify implements executor.Step. Do returns only when all PGs are clean.
func (*expandStep) Verify(context.Context) error { return nil }

// Do implements executor.Step.
func (s *expandStep) Do(ctx context.Context) error {
	var resumes []fsm.Body
	s.Log.View(func(state *fsm.State) {
		s.started = state.Clock
		for _, e := range sortedPlans(state) {
			if isStage(e) && e.Held() && (e.Cancel || !e.Phase.Moves()) {
				resumes = append(resumes, &fsm.Resume{Plan: e.Plan.ID})
			}
		}
	})
	if err := applyAs(ctx, s.Log, expansionAuthor, resumes...); err != nil {
		return err
	}
	var retryAt time.Time
	if s.consent.IsUrgent { // the manager must first report the recovery that the new OSD has started
		retryAt = time.Now().Add(quietWait)
	}
	waitsSince := time.Now()
	var cause string // why no stage could start
	return wait.Until(ctx, recheckInterval/2, func() (bool, error) {
		s.planning.Lock()
		defer s.planning.Unlock()
		var now expansionState
		s.Log.View(func(state *fsm.State) { now = s.read(state) })
		if now.failure != nil || now.isBlocked {
			waitsSince = time.Now()
			s.report(s.pace.apply(now.progress, time.Now()))
			return false, now.failure
		}
		if start := time.Now(); start.After(retryAt) {
			isComplete, err := s.startStage(ctx, now.request)
			if isComplete || err != nil && !errors.Is(err, fault.Unavailable) && !errors.Is(err, fault.Busy) && !ceph.Passing(err) {
				return isComplete, err
			}
			cause = ""
			if errors.Is(err, fault.Busy) {
				waitsSince = time.Time{}
			}
			if err != nil { // planning takes seconds in a large cluster
				cause, retryAt = err.Error(), time.Now().Add(min(10*time.Since(start), maxReplanBackoff))
			}
		}
		now.progress.Held = ""
		if cause != "" && time.Since(waitsSince) > quietWait {
			now.progress.Held = cause
		}
		s.report(s.pace.apply(now.progress, time.Now()))
		return false, nil
	})
}

// expansionState is what a step reads from the log.
type expansionState struct {
	request     expansion.Request
	progress    executor.Progress
	isBlocked   bool // no stage may start now
	isBalancing bool // the last stage runs
	failure     error
}

func (s *expandStep) read(state *fsm.State) (now expansionState) {
	specs := map[string][]byte{}
	for name, p := range state.Policies {
		specs[name] = slices.Clone(p.Spec)
	}
	now.request = expansion.Request{
		Own: s.consent, Policies: func(name string) []byte { return specs[name] },
		Backfills: cmp.Or(state.Throttle.Backfills, defaultBackfills),
	}
	var since, lastEnded time.Time
	for _, e := range sortedPlans(state) {
		if !isExpanding(e) {
			continue
		}
		if isRunnable(e) {
			now.request.Approved = append(now.request.Approved, expansion.ConsentOf(e.Plan))
		}
		if bytes.Equal(e.Plan.Steps[e.Status().Step].Args, s.args) {
			since, now.isBlocked = e.Approval.At, !isRunnable(e)
		}
	}
	now.isBlocked = now.isBlocked || since.IsZero()
	for _, e := range sortedPlans(state) {
		if e.Plan.Steps[0].Executor != fsm.Coordinator || expansion.Includes(e.Plan) {
			continue
		}
		if e.Phase == plan.Completed && e.Ended.After(s.started) && !e.Ended.Before(lastEnded) {
			lastEnded, now.request.IsBalanced = e.Ended, e.Subject() == rebalance.Subject
		}
		if isStage(e) && (e.Held() || e.Phase == plan.Completed && e.Ended.After(since)) {
			done, total := e.Status().Bytes(e.Plan)
			now.progress.Done, now.progress.Total = now.progress.Done+done, now.progress.Total+total
		}
		s.readPlan(e, &now)
	}
	if !now.isBalancing && !now.request.IsBalanced { // the later stages are not planned yet
		now.progress.Total = max(now.progress.Total, s.consent.Bytes)
	}
	now.progress.Done = min(now.progress.Done, now.progress.Total/100*99) // the step is complete only when the last PG is clean
	return now
}

// readPlan records how a plan of the coordinator affects the step.
func (s *expandStep) readPlan(e *fsm.Entry, now *expansionState) {
	id, isOwn := e.Plan.ID, isStage(e)
	isEnded := (e.Phase == plan.Cancelled || e.Phase == plan.Abandoned) && e.Superseded == nil && e.Ended.After(s.started)
	switch {
	case isOwn && e.Phase == plan.Stopped:
		now.failure = fault.New(fault.Precondition, "plan %s: %s", id, e.Status())
	case isOwn && isEnded:
		now.failure = fault.New(fault.Precondition, "its plan %s was %s: %s", id, e.Phase, e.Plan.What)
	case e.Held() && e.Pause != nil:
		now.isBlocked, now.progress.Held = true, fmt.Sprintf("plan %s is paused: %s", id, e.Pause.Why)
	case e.Held() && isOwn:
		at := e.Status().Progress
		now.isBlocked, now.isBalancing = true, e.Subject() == rebalance.Subject
		now.progress.Mark, now.progress.Stage, now.progress.Held = string(id), at.Stage, at.Held
	case e.Held() && conflictsWithStages(e):
		now.isBlocked, now.progress.Held = true, fmt.Sprintf("plan %s is %s: %s", id, e.Phase, e.Plan.What)
	}
}

func conflictsWithStages(e *fsm.Entry) bool {
	return e.Subject() == rebalance.Subject || slices.Contains(e.Plan.Excludes, rebalance.Subject)
}

// startStage proposes the next stage, and approves it if the consents cover it. It reports whether the expansion is complete.
func (s *expandStep) startStage(ctx context.Context, r expansion.Request) (isComplete bool, _ error) {
	stage, err := s.Next(ctx, r)
	if err != nil || len(stage.Plan.Steps) == 0 {
		return err == nil, err
	}
	p := stage.Plan
	commands := []fsm.Body{&fsm.SetSubject{Subject: p.Subject, State: stage.State}, &fsm.Propose{Plan: p}}
	s.Log.View(func(state *fsm.State) {
		for _, e := range sortedPlans(state) {
			switch isWaiting := e.Phase == plan.Proposed && e.Subject() == p.Subject; {
			case isWaiting && e.Plan.Parent == p.Parent && (e.By == expansionAuthor || succeedsStage(state, e)):
				p, commands = e.Plan, commands[:1]
			case isWaiting && e.Plan.ID == p.ID:
				commands = commands[:1]
			}
		}
	})
	stage.Plan = p
	excess := expansion.Excess(stage, r.Approved)
	if excess == "" {
		commands = append(commands, &fsm.Approve{Plan: p.ID, Token: p.Token()})
	}
	if len(commands) > 1 {
		err = applyAs(ctx, s.Log, expansionAuthor, commands...)
	}
	if err == nil && excess != "" {
		err = fault.New(fault.Busy, "the next stage needs an approval, because %s: `holdfast plan approve %s`", excess, shell.Quote(string(p.ID)))
	}
	return false, err
}

// succeedsStage reports whether the coordinator has proposed a plan in place of a stale stage.
func succeedsStage(s *fsm.State, e *fsm.Entry) bool {
	return slices.ContainsFunc(sortedPlans(s), func(old *fsm.Entry) bool {
		return isStage(old) && old.Superseded != nil && old.Superseded.By == e.Plan.ID
	})
}

func sortedPlans(s *fsm.State) (list []*fsm.Entry) {
	for _, id := range slices.Sorted(maps.Keys(s.Plans)) {
		list = append(list, s.Plans[id])
	}
	return list
}

// isStage reports whether an expansion has proposed or approved a plan.
func isStage(e *fsm.Entry) bool {
	return e.By == expansionAuthor || e.Approval != nil && e.Approval.By == expansionAuthor
}

// isExpanding reports whether an unfinished plan has reached its expansion.
func isExpanding(e *fsm.Entry) bool {
	return e.Held() && e.Worker() == fsm.Coordinator && expansion.IsStep(e.Plan.Steps[e.Status().Step])
}

// stageCommands passes a user's pause, cancellation or abandonment of the expansions on to their stages.
func stageCommands(s *fsm.State) (commands []fsm.Body) {
	var runs, isPaused, isStopped, isCancelled bool
	for _, e := range s.Plans {
		if isExpanding(e) {
			runs, isPaused = runs || isRunnable(e), isPaused || e.Pause != nil && !e.Cancel
			isStopped, isCancelled = isStopped || e.Phase == plan.Stopped, isCancelled || e.Cancel || e.Phase == plan.Cancelled
		}
	}
	for _, e := range sortedPlans(s) {
		switch id := e.Plan.ID; {
		case !isStage(e) || e.Over():
		case e.Phase == plan.Proposed:
			if !runs && !isPaused {
				commands = append(commands, &fsm.Cancel{Plan: id, Own: true})
			}
		case runs:
			if e.Pause != nil && e.Pause.By == expansionAuthor {
				commands = append(commands, &fsm.Resume{Plan: id, PausedBy: expansionAuthor})
			}
		case isPaused:
			if e.Phase != plan.Cancelled && (e.Pause == nil || e.Pause.By == fsm.Coordinator) {
				commands = append(commands, &fsm.PausePlan{Plan: id, Why: "the expansion is paused"})
			}
		case isStopped, e.Cancel:
		case e.Phase != plan.Cancelled:
			commands = append(commands, &fsm.Cancel{Plan: id})
		case !isCancelled:
			commands = append(commands, &fsm.Abandon{Plan: id})
		}
	}
	return commands
}

// applyAs commits commands until one is refused.
func applyAs(ctx context.Context, log Log, who string, commands ...fsm.Body) error {
	for _, b := range commands {
		response, err := log.Apply(ctx, fsm.NewCommand(who, "", time.Now(), b))
		if err := errors.Join(err, response.Err()); err != nil {
			return err
		}
	}
	return nil
}

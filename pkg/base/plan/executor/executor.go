// Package executor runs plans. Every step is checked, done and verified, and each stage is journalled before the next one starts. The
// executor only follows the plan: if a step's precondition does not hold, it stops.
//
// Invariant: after a crash, a kill or a power cut, running the same plan on the same journal continues where it was. No step is skipped,
// but a step may run twice, so Do must be idempotent.
//
// It must not import the implementations of steps, nor read files or the clock itself.
package executor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// State is the result of a check.
type State int

// The states.
const (
	Todo State = iota // the precondition holds and the step has not started
	// Begun means that an interrupted run, or a process that it started, has done part of the step. Do continues from that point.
	Begun
	Done // the step has already taken effect
)

// Step implements a step of a plan.
type Step interface {
	// Check inspects the system and changes nothing. It returns fault.Precondition, fault.NotFound or fault.Busy if the step must not run.
	Check(ctx context.Context) (State, error)
	// Do changes the system so that Verify succeeds. It continues from any point at which an earlier Do was interrupted.
	Do(ctx context.Context) error
	// Verify confirms the step's result. It is called at least once, even after a crash.
	Verify(ctx context.Context) error
}

// Progress is the progress of a step.
type Progress struct {
	Done  storage.Bytes `json:"done_bytes"`
	Total storage.Bytes `json:"total_bytes"`
	// Rate is the current speed in bytes per second, or 0 if unknown.
	Rate storage.Bytes `json:"rate_bytes_per_second"`
	// Mark names a checkpoint that the step has passed, if any. A new mark is journalled at once, because a run after a crash needs it.
	Mark string `json:"mark,omitempty"`
	// Held gives the reason why the step is waiting, or "".
	Held string `json:"held_back,omitempty"`
	// Stage is set by steps that move data in Ceph. Done and Total then replace the plan's estimate.
	Stage plan.Stage `json:"stage,omitempty"`
	// Left is the step's own estimate of its remaining seconds, or 0.
	Left int64 `json:"left_seconds,omitempty"`
	// OnlyWaits lets a pause or a cancellation interrupt the step at this report.
	OnlyWaits bool `json:"-"`
}

// Make creates the implementation of one kind of step. Do may call report at any time; it does not block for long.
type Make func(s plan.Step, report func(Progress)) (Step, error)

// Registry maps kinds of steps to their implementations.
type Registry map[plan.Kind]Make

// Journal is the persistent record of one plan's runs.
type Journal interface {
	// Append returns once the record would survive a power cut.
	Append(r Record) error
	// Records returns the records of this run and of all earlier runs.
	Records() []Record
}

// Event is the stage of a step that a record reports.
type Event string

// The events, in a step's order.
const (
	StepBegun    Event = "begun"    // its precondition held; Do comes next
	StepProgress Event = "progress" // written periodically, for the forecast
	StepDone     Event = "done"     // Do has returned; Verify comes next
	StepVerified Event = "verified" // the next step may start
	Stopped      Event = "stopped"  // failed with the error in the record; the plan may be run again
	Cancelled    Event = "cancelled"
	Paused       Event = "paused" // between two steps
	Again        Event = "again"  // resumed after a failure, a pause or a cancellation
	Completed    Event = "completed"
	Abandoned    Event = "abandoned" // permanently abandoned; State is the state that the plan left behind
)

// Record is one entry of a journal.
type Record struct {
	Event    Event     `json:"event"`
	Step     int       `json:"step"` // zero-based
	At       time.Time `json:"at"`
	Progress *Progress `json:"progress,omitempty"`
	Error    string    `json:"error,omitempty"`
	// Tries is how many times the step has been started. It is needed for journals that only store the last start.
	Tries int `json:"tries,omitempty"`
	// State is the subject's state after an abandoned plan, or null if the subject no longer exists.
	State json.RawMessage `json:"state,omitempty"`
}

// Errors that Run returns when it stops between two steps on request.
var (
	ErrCancelled = errors.New("cancelled between two steps")
	ErrPaused    = errors.New("paused between two steps")
)

// Executor runs plans.
type Executor struct {
	Registry Registry
	// Now returns the current time.
	Now func() time.Time
	// Cancelled is called before each step. If it is nil, the run is never cancelled.
	Cancelled func() bool
	// Paused is called before each step that has not started. If it is nil, the run never pauses. A step that has already started is not
	// paused, because md would continue anyway. Instead, the caller's throttle slows that step down. See also Progress.OnlyWaits.
	Paused func() bool
	// Watch receives every change of the status. It may be nil.
	Watch func(Status)
	// ProgressInterval is how often progress goes to the journal. 0 means defaultProgressInterval.
	ProgressInterval time.Duration
}

const defaultProgressInterval = 10 * time.Second

// Run runs the remaining steps of the plan, and returns nil once all steps are verified.
//
// It also continues a cancelled plan: between two steps the system is in neither the old nor the new state, so the plan can only be
// completed, not rolled back. Run pauses before a step that is assigned to a different executor than the first step of this run. If a
// step's kind is not in the registry, Run returns fault.Unsupported and journals nothing.
func (e *Executor) Run(ctx context.Context, p plan.Plan, j Journal) error {
	past := replay(j.Records())
	switch {
	case past.completed:
		return nil
	case past.abandoned:
		return fault.New(fault.Precondition, "plan %s was abandoned: create another one", p.ID)
	}
	left := p.Steps[past.next:]
	nothing := "nothing"
	if past.next > 0 || past.lastStarted >= 0 {
		nothing = "nothing more"
	}
	others := func(s plan.Step) bool { return s.Executor != left[0].Executor }
	for _, s := range left {
		if others(s) {
			break
		}
		if _, ok := e.Registry[s.Kind]; !ok {
			return fault.New(fault.Unsupported, "%s was done, because this Holdfast version does not support steps of kind %q: %s",
				nothing, s.Kind, s.What)
		}
	}
	for i := past.next; i < len(p.Steps); i++ {
		if err := e.halt(j, i, past.lastStarted == i, others(p.Steps[i])); err != nil {
			return err
		}
		r := &run{Executor: e, plan: p, journal: j, index: i}
		if err := r.step(ctx); err != nil {
			if ctx.Err() != nil {
				return ctx.Err() // the caller has stopped the run; the plan has not failed
			}
			if r.halted != nil {
				return r.halted
			}
			err = fmt.Errorf("step %d of %d, %s: %w", i+1, len(p.Steps), p.Steps[i].What, err)
			return errors.Join(err, e.append(j, Record{Event: Stopped, Step: i, Error: err.Error()}))
		}
	}
	return e.append(j, Record{Event: Completed, Step: len(p.Steps)})
}

// halt stops the run before a step if that was requested, or if the step is for another executor.
func (e *Executor) halt(j Journal, step int, started, other bool) error {
	switch {
	case e.Cancelled != nil && e.Cancelled():
		return errors.Join(fault.As(fault.Aborted, ErrCancelled), e.append(j, Record{Event: Cancelled, Step: step}))
	case other, e.Paused != nil && !started && e.Paused():
		return errors.Join(fault.As(fault.Aborted, ErrPaused), e.append(j, Record{Event: Paused, Step: step}))
	default:
		return nil
	}
}

func (e *Executor) append(j Journal, r Record) error {
	r.At = e.Now().UTC()
	if err := j.Append(r); err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	return nil
}

// run holds the state of one step while it is executed.
type run struct {
	*Executor
	plan          plan.Plan
	journal       Journal
	index         int
	lastJournaled time.Time // when progress was last journalled
	mark          string    // the mark that was last journalled
	stage         plan.Stage
	interrupt     context.CancelFunc
	halted        error // the result of halt, if that has interrupted the step
}

func (r *run) step(ctx context.Context) error {
	ctx, r.interrupt = context.WithCancel(ctx)
	defer r.interrupt()
	s := r.plan.Steps[r.index]
	step, err := r.Registry[s.Kind](s, r.progress)
	if err != nil {
		return err
	}
	state, err := step.Check(ctx)
	if err != nil {
		return fmt.Errorf("check: %w", err)
	}
	r.notify(StepBegun, nil)
	if state != Done {
		if err := r.append(r.journal, Record{Event: StepBegun, Step: r.index}); err != nil {
			return err
		}
		if err := cmp.Or(step.Do(ctx), r.halted); err != nil {
			return err
		}
		if err := r.append(r.journal, Record{Event: StepDone, Step: r.index}); err != nil {
			return err
		}
	}
	if err := step.Verify(ctx); err != nil {
		return fmt.Errorf("verify: %w", err)
	}
	if err := r.append(r.journal, Record{Event: StepVerified, Step: r.index}); err != nil {
		return err
	}
	r.notify(StepVerified, nil)
	return nil
}

// progress passes every progress report to the watcher. It writes the report to the journal only periodically, and whenever the mark
// or the stage changes. If that write fails, the step fails when it writes its next record.
func (r *run) progress(p Progress) {
	if p.OnlyWaits && r.halted == nil {
		r.halted = r.halt(r.journal, r.index, false, false)
	}
	if r.halted != nil {
		r.interrupt()
		return
	}
	r.notify(StepProgress, &p)
	now := r.Now()
	if r.lastJournaled.IsZero() {
		r.lastJournaled = now
	}
	if now.Sub(r.lastJournaled) >= cmp.Or(r.ProgressInterval, defaultProgressInterval) || p.Mark != r.mark || p.Stage != r.stage {
		r.lastJournaled, r.mark, r.stage = now, p.Mark, p.Stage
		_ = r.append(r.journal, Record{Event: StepProgress, Step: r.index, Progress: &p})
	}
}

func (r *run) notify(event Event, p *Progress) {
	if r.Watch == nil {
		return
	}
	records := append(r.journal.Records(), Record{Event: event, Step: r.index, At: r.Now().UTC(), Progress: p})
	r.Watch(StatusOf(r.plan, records))
}

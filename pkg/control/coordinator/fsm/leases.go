package fsm

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The limits of a lease's duration.
const (
	minLeaseDuration = time.Second
	maxLeaseDuration = 10 * time.Minute
)

func (b *TakeLease) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	if e.Cancel && !s.hasActiveLease(e) && (c.Version < 3 || !e.isMidStep()) { // the worker that should have stopped the plan has died
		s.finishPlan(c, e, plan.Cancelled)
		s.recordEvent(c, string(b.Plan), "cancelled; its worker is gone")
	}
	if err := s.checkWorkable(e, b.Holder); err != nil {
		return nil, err
	}
	if b.For < minLeaseDuration || b.For > maxLeaseDuration {
		return nil, fault.New(fault.Range, "lease duration %v: want %v to %v", b.For, minLeaseDuration, maxLeaseDuration)
	}
	s.Term = s.nextTerm(c)
	e.Lease = &Lease{Holder: b.Holder, Term: s.Term, Until: c.At.Add(b.For)}
	return Work{Lease: *e.Lease, Plan: e.Plan, Records: e.Records}, nil
}

// nextTerm returns a term that is larger than all earlier terms. Since version 4, the term is also at least the current Unix time. Nodes
// reject any term older than the newest they have seen, so a plain counter would lock out coordinators that were recreated or restored from
// a backup.
func (s *State) nextTerm(c Command) uint64 {
	if c.Version < 4 {
		return s.Term + 1
	}
	return max(s.Term+1, uint64(max(0, c.At.Unix())))
}

// checkWorkable returns an error if holder may not work on the plan now.
func (s *State) checkWorkable(e *Entry, holder string) error {
	id := e.Plan.ID
	switch {
	case e.Phase != plan.Approved && e.Phase != plan.Running:
		return fault.New(fault.Precondition, "plan %s is %s", id, e.Phase)
	case e.Pause != nil:
		return fault.New(fault.Precondition, "plan %s is paused by %s: %s", id, e.Pause.By, e.Pause.Why)
	case e.Cancel:
		return fault.New(fault.Precondition, "plan %s is being cancelled", id)
	case e.Worker() != holder:
		return fault.New(fault.Denied, "the next step of plan %s must be run by %s, not by %s", id, e.Worker(), holder)
	}
	if n := s.Nodes[storage.NodeID(holder)]; n.Maintenance != "" {
		return fault.New(fault.Precondition, "node %s is in maintenance: %s", holder, n.Maintenance)
	}
	return nil
}

// Orders holds the response to a lease holder's report.
type Orders struct {
	Lease *Lease     `json:"lease,omitempty"` // nil if this report released the lease
	Phase plan.Phase `json:"phase"`
	// Rest gives the reason why no further step may start. It is empty if the next step may start.
	Rest string `json:"rest,omitempty"`
}

func (b *ReportStep) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	if e.Lease == nil || e.Lease.Term != b.Term {
		return nil, fault.New(fault.Aborted, "plan %s: the lease of term %d is no longer valid: stop, and request a new lease",
			b.Plan, b.Term)
	}
	if e.Lease.Holder != b.Holder {
		return nil, fault.New(fault.Denied, "the lease on plan %s is held by %s", b.Plan, e.Lease.Holder)
	}
	if b.For < 0 || b.For > maxLeaseDuration {
		return nil, fault.New(fault.Range, "lease duration %v: want at most %v", b.For, maxLeaseDuration)
	}
	r := b.Record
	r.At = c.At
	// An agent repeats its last record to renew its lease.
	if before := e.tries(r.Step); c.Version >= 3 && b.Holder == Coordinator && r.Event == executor.StepBegun && before > 0 {
		r.Tries = before + 1
	}
	if err := e.addRecord(r); err != nil {
		return nil, err
	}
	if b.For > 0 {
		e.Lease.Until = c.At.Add(b.For)
	}
	s.updatePhase(c, e, r)
	return e.orders(), nil
}

// tries returns how often a step was started.
func (e *Entry) tries(step int) (n int) {
	for _, r := range e.Records {
		if r.Event == executor.StepBegun && r.Step == step {
			n = max(1, r.Tries)
		}
	}
	return n
}

// addRecord stores a record. It ignores duplicates and enforces the order of steps.
func (e *Entry) addRecord(r executor.Record) error {
	at := e.Status().Step
	switch {
	case r.Step < at:
		return nil // a duplicate
	case r.Step > at || r.Step >= len(e.Plan.Steps):
		return fault.New(fault.Invalid, "plan %s is at step %d, but the report is for step %d", e.Plan.ID, at+1, r.Step+1)
	}
	switch r.Event {
	case executor.StepBegun, executor.StepDone, executor.StepVerified, executor.Stopped, executor.Cancelled:
	case executor.StepProgress:
		if r.Progress == nil {
			return fault.New(fault.Invalid, "plan %s: the progress report contains no values", e.Plan.ID)
		}
	default:
		return fault.New(fault.Invalid, "plan %s: %q is not a valid event for a step", e.Plan.ID, r.Event)
	}
	// Keep only one record for each kind of event in a step, however often the step was tried. Always keep the plan's first record, because
	// it has the start time.
	kept := e.Records[:min(1, len(e.Records))]
	for _, o := range e.Records[len(kept):] {
		if o.Step != r.Step || o.Event != r.Event {
			kept = append(kept, o)
		}
	}
	e.Records = kept
	e.Records = append(e.Records, r)
	e.Tidy = e.Tidy && r.Event != executor.StepBegun
	return nil
}

// updatePhase updates the plan's phase and lease after a new record.
func (s *State) updatePhase(c Command, e *Entry, r executor.Record) {
	at := e.Status().Step
	_, started := executor.Reached(e.Records)
	switch {
	case r.Event == executor.Stopped:
		e.Phase, e.Lease = plan.Stopped, nil
		s.recordEvent(c, string(e.Plan.ID), "stopped: %s", r.Error)
	case r.Event == executor.Cancelled:
		s.finishPlan(c, e, plan.Cancelled)
		s.recordEvent(c, string(e.Plan.ID), "cancelled before step %d of %d", r.Step+1, len(e.Plan.Steps))
	case r.Event != executor.StepVerified:
		e.Phase = plan.Running
	case at >= len(e.Plan.Steps):
		s.complete(c, e)
	case started && c.Version >= 3: // a late record of an earlier step; the current step is running
	case e.Cancel:
		s.finishPlan(c, e, plan.Cancelled)
		s.recordEvent(c, string(e.Plan.ID), "cancelled before step %d of %d", at+1, len(e.Plan.Steps))
	case e.Pause != nil || e.workerOf(at) != e.Lease.Holder:
		e.Lease = nil
	}
}

// complete finishes a plan whose steps are all verified. The subject now has the state that the plan predicted.
func (s *State) complete(c Command, e *Entry) {
	s.finishPlan(c, e, plan.Completed)
	e.Records = append(e.Records, executor.Record{Event: executor.Completed, Step: len(e.Plan.Steps), At: c.At})
	state := e.Plan.State
	hash, err := plan.Hash(state)
	if err != nil { // the state was valid JSON when the plan was proposed
		return
	}
	// The plan contains only the subject's previous state, so the node must report the new state.
	if e.On != "" && hash == e.Plan.Parent {
		delete(s.Subjects, e.Subject())
	} else {
		s.Subjects[e.Subject()] = Subject{State: state, Hash: hash}
	}
	s.recordEvent(c, string(e.Plan.ID), "completed")
}

func (e *Entry) orders() Orders {
	o := Orders{Lease: e.Lease, Phase: e.Phase}
	switch {
	case e.Pause != nil:
		o.Rest = "paused by " + e.Pause.By + ": " + e.Pause.Why
	case e.Cancel:
		o.Rest = "cancelled"
	case e.Lease == nil:
		o.Rest = string(e.Phase)
	}
	return o
}

package fsm

import (
	"bytes"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
)

func (b *Supersede) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	hash, err := plan.Hash(b.State)
	if err != nil {
		return nil, fault.As(fault.Invalid, err)
	}
	if err := s.checkReplaceable(e, b, hash); err != nil {
		return nil, err
	}
	s.finishPlan(c, e, plan.Abandoned)
	e.Superseded = &Superseded{Why: b.Why}
	s.Subjects[e.Plan.Subject] = Subject{State: bytes.Clone(b.State), Hash: hash}
	if b.By == nil {
		s.recordEvent(c, string(b.Plan), "given up at step %d of %d, with nothing left to do: %s", e.Status().Step+1, len(e.Plan.Steps), b.Why)
		return e.changed(), nil
	}
	e.Superseded.By = b.By.ID
	s.recordEvent(c, string(b.Plan), "superseded by plan %s at step %d of %d: %s", b.By.ID, e.Status().Step+1, len(e.Plan.Steps), b.Why)
	return (&Propose{Plan: *b.By}).apply(s, c)
}

// checkReplaceable returns an error if the command may not supersede the plan.
func (s *State) checkReplaceable(e *Entry, b *Supersede, hash string) error {
	id := e.Plan.ID
	switch {
	case !e.Held() || e.Phase == plan.Cancelled:
		return fault.New(fault.Precondition, "plan %s is %s: there is nothing to supersede", id, e.Phase)
	case e.Cancel:
		return fault.New(fault.Precondition, "plan %s is being cancelled, so it cannot be superseded", id)
	case e.Pause != nil && e.Pause.By != Coordinator:
		return fault.New(fault.Precondition, "plan %s is paused by %s: %s", id, e.Pause.By, e.Pause.Why)
	case e.Worker() != Coordinator:
		return fault.New(fault.Busy, "%s is responsible for the current step of plan %s", e.Worker(), id)
	case b.By == nil:
		return nil
	case b.By.Subject != e.Plan.Subject || b.By.Parent != hash || b.By.ID == id:
		return fault.New(fault.Invalid, "plan %s cannot supersede plan %s: want a new plan for the same subject's current state", b.By.ID, id)
	case s.proposals() >= maxProposals:
		return fault.New(fault.Precondition, "%d plans wait for approval: cancel those that nobody wants", maxProposals)
	}
	for _, step := range b.By.Steps {
		if step.Executor != Coordinator {
			return fault.New(fault.Invalid, "plan %s has steps for a node, so it cannot supersede another plan", b.By.ID)
		}
	}
	return s.checkProposable(&Propose{Plan: *b.By})
}

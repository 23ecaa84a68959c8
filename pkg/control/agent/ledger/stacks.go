package ledger

import (
	"errors"
	"fmt"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/journal"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Stacks is the subject kind for stacks: the first word in the subject of every stack plan.
const Stacks = "stack"

// Stack returns the named stack as the last plan left it, or false. It returns fault.Busy while a plan for the stack is unfinished.
func (l Ledger) Stack(name string) (stack.Stack, bool, error) {
	list, err := journal.List(l.Dir)
	if err != nil {
		return stack.Stack{}, false, err
	}
	for _, e := range list {
		if e.Err != nil {
			return stack.Stack{}, false, e.Err
		}
		if e.Plan.Subject != Stacks+" "+name || !executor.Touched(e.Records) {
			continue
		}
		if s := executor.StatusOf(e.Plan, e.Records); !s.Phase.Final() {
			return stack.Stack{}, false, fault.New(fault.Busy,
				"plan %s of storage stack %s is unfinished (%s): run `holdfast plan run %s` to continue it",
				e.Plan.ID, name, s, shell.Quote(string(e.Plan.ID)))
		}
	}
	_, found, exists, err := latestStackState(list, name)
	return found, exists, err
}

// OfStack calls the given function with the stack's current state. It skips the call if the stack does not exist or has an unfinished plan.
func (l Ledger) OfStack(name string, do func(stack.Stack) error) error {
	current, exists, err := l.Stack(name)
	if errors.Is(err, fault.Busy) || err == nil && !exists {
		return nil
	}
	if err != nil {
		return err
	}
	return do(current)
}

// Last returns the last plan that changed a stack, or false. The stack is assembled from that plan.
func (l Ledger) Last(name string) (plan.Plan, bool, error) {
	list, err := journal.List(l.Dir)
	if err != nil {
		return plan.Plan{}, false, err
	}
	last, _, exists, err := latestStackState(list, name)
	return last.Plan, exists, err
}

// LastOfAll returns the last plan of each stack, keyed by stack name.
func (l Ledger) LastOfAll() (map[string]plan.Plan, error) {
	list, err := journal.List(l.Dir)
	if err != nil {
		return nil, err
	}
	all := map[string]plan.Plan{}
	for _, e := range list {
		kind, name := Subject(e.Plan)
		if e.Err != nil || kind != Stacks || all[name].ID != "" {
			continue
		}
		last, _, exists, err := latestStackState(list, name)
		if err != nil {
			return nil, err
		}
		if exists {
			all[name] = last.Plan
		}
	}
	return all, nil
}

// latestStackState returns the last plan that changed a stack and its resulting state, or false. Plans are ordered by the generation of
// their state, because clocks may have been wrong.
func latestStackState(list []journal.Entry, name string) (last journal.Entry, state stack.Stack, exists bool, err error) {
	for _, e := range list {
		if e.Err != nil || e.Plan.Subject != Stacks+" "+name || !executor.Touched(e.Records) {
			continue
		}
		s, left, err := resultingState(e)
		if err != nil {
			return e, s, false, err
		}
		if left && (!exists || s.Generation > state.Generation) {
			last, state, exists = e, s, true
		}
	}
	return last, state, exists, nil
}

// resultingState returns the stack's state after a plan. That is the plan's target state or, for an abandoned plan, the state that it left
// behind. It returns false if no stack exists afterwards.
func resultingState(e journal.Entry) (stack.Stack, bool, error) {
	state := []byte(e.Plan.State)
	for _, r := range e.Records {
		if r.Event == executor.Abandoned {
			state = r.State
		}
	}
	if len(state) == 0 || string(state) == "null" {
		return stack.Stack{}, false, nil
	}
	s, err := stack.Parse(state)
	return s, true, err
}

// Now returns the current state of a plan's stack. Unless the plan is stale, the hash of that state equals the plan's Parent field.
func (l Ledger) Now(p plan.Plan) (stack.Stack, error) {
	after, err := stack.Parse(p.State)
	if err != nil {
		return stack.Stack{}, err
	}
	now, exists, err := l.Stack(after.Name)
	if err == nil && !exists {
		now = stack.Stack{Name: after.Name, UUID: after.UUID, Volume: after.Volume}
	}
	return now, err
}

// checkStackNotStale rejects a stack's plan that was not computed from the current state.
func (l Ledger) checkStackNotStale(p plan.Plan) error {
	now, err := l.Now(p)
	if err != nil {
		return err
	}
	parent, err := plan.Hash(now)
	if err != nil || parent == p.Parent {
		return err
	}
	return fault.New(fault.Precondition, "plan %s is stale: storage stack %s has changed since the plan was created (%s): create a new plan",
		p.ID, now.Name, difference(p, now))
}

// difference describes how a stack has changed since a plan was computed.
func difference(p plan.Plan, now stack.Stack) string {
	before := map[plan.DiskID]bool{}
	for _, d := range p.Disks {
		before[d.ID] = d.Use != plan.Take
	}
	var list []string
	for _, d := range now.Disks {
		if !before[d.ID] {
			list = append(list, fmt.Sprintf("disk %s is now part of the stack", d.ID))
		}
		delete(before, d.ID)
	}
	for _, d := range p.Disks {
		if before[d.ID] {
			list = append(list, fmt.Sprintf("disk %s is not part of the stack", d.ID))
		}
	}
	if c := now.Capacity(); c != p.Before {
		list = append(list, fmt.Sprintf("its capacity is %s instead of %s", c, p.Before))
	}
	if len(list) == 0 {
		list = append(list, fmt.Sprintf("its generation is %d", now.Generation))
	}
	return strings.Join(list, ", ")
}

// Parent returns the state that a stack's plan was computed from, or false if the plan creates the stack. It returns fault.NotFound if no
// plan in the ledger led to that state.
func (l Ledger) Parent(p plan.Plan) (stack.Stack, bool, error) {
	after, err := stack.Parse(p.State)
	if err != nil {
		return stack.Stack{}, false, err
	}
	none := stack.Stack{Name: after.Name, UUID: after.UUID, Volume: after.Volume}
	if hash, err := plan.Hash(none); err != nil || hash == p.Parent {
		return none, false, err
	}
	list, err := journal.List(l.Dir)
	if err != nil {
		return none, false, err
	}
	for _, e := range list {
		if e.Err != nil || e.Plan.Subject != p.Subject {
			continue
		}
		s, _, err := resultingState(e)
		if err != nil {
			return none, false, err
		}
		if hash, err := plan.Hash(s); err != nil || hash == p.Parent {
			return s, true, err
		}
	}
	return none, false, fault.New(fault.NotFound, "the plan history in %s does not contain the disk layout that plan %s is based on",
		l.Dir, p.ID)
}

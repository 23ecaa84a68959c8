package coordinator_test

import (
	"cmp"
	"fmt"
	"math"

	"github.com/anishathalye/porcupine"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
)

// sight is a plan's state as a reader sees it. The zero value means that the plan does not exist.
type sight struct {
	phase                    plan.Phase
	by, approvedBy, pausedBy string
	cancelling               bool
	step                     int        // the first unverified step, from 0
	run                      plan.Phase // the phase of the last record
	done                     int64      // progress of the step
}

func (s sight) String() string {
	if s.phase == "" {
		return "there is none"
	}
	return fmt.Sprintf("%s of %s, approved by %q, paused by %q, cancelling %t, step %d %s at %d",
		s.phase, s.by, s.approvedBy, s.pausedBy, s.cancelling, s.step, s.run, s.done)
}

// life models the lifecycle of one plan for a node: its visible state, and who may work on it. Leases never expire in the model.
type life struct {
	sight

	touched bool   // a step has started
	begun   bool   // the current step has started
	lease   uint64 // the valid term, 0 for none
	newest  uint64 // the highest term returned to any client
}

// unheard is the placeholder term of a lease that was granted, but whose response never reached the agent.
const unheard = math.MaxUint64

// stepsOfALife is the number of steps in each plan.
const stepsOfALife = 3

type verb string

const (
	proposes verb = "proposes"
	approves verb = "approves"
	pauses   verb = "pauses"
	resumes  verb = "resumes"
	cancels  verb = "cancels"
	takes    verb = "takes the work of"
	reports  verb = "reports"
	reads    verb = "reads"
)

// act is a client's request concerning a plan.
type act struct {
	who  string
	verb verb
	plan plan.ID

	// These fields are set only for a report.
	term  uint64
	step  int
	event executor.Event
	done  int64
}

func (a act) String() string {
	if a.verb == reports {
		return fmt.Sprintf("%s reports %s of step %d at %d of %s under term %d", a.who, a.event, a.step, a.done, a.plan, a.term)
	}
	return fmt.Sprintf("%s %s %s", a.who, a.verb, a.plan)
}

// outcome is the response to an act.
type outcome struct {
	unanswered bool // the request may have taken effect, may do so later, or never will
	refused    error
	saw        sight      // for a read or a request for work
	term       uint64     // the term of the lease that is valid afterwards; 0 for none
	phase      plan.Phase // for a report
	rest       bool       // no further step may start
}

// describe formats an operation for humans.
func describe(in, out any) string {
	a, _ := in.(act)
	o, _ := out.(outcome)
	switch {
	case o.unanswered:
		return fmt.Sprintf("%v: no answer", a)
	case o.refused != nil:
		return fmt.Sprintf("%v: refused: %v", a, o.refused)
	case a.verb == reads:
		return fmt.Sprintf("%v: %v", a, o.saw)
	case a.verb == takes:
		return fmt.Sprintf("%v: term %d, step %d", a, o.term, o.saw.step)
	case a.verb == reports:
		return fmt.Sprintf("%v: %s, term %d, to rest: %t", a, o.phase, o.term, o.rest)
	default:
		return fmt.Sprintf("%v: done", a)
	}
}

// lives is the model that histories are checked against. Each response about a plan must follow from the earlier operations on that plan.
var lives = porcupine.Model{
	Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
		return partition(history, func(in any) plan.ID {
			a, _ := in.(act)
			return a.plan
		})
	},
	Init: func() any { return life{} },
	Step: func(state, in, out any) (bool, any) {
		l, _ := state.(life)
		a, _ := in.(act)
		o, _ := out.(outcome)
		return l.explains(a, o)
	},
	DescribeOperation: describe,
}

// explains reports whether an act can have this outcome in the current state, and returns the next state.
func (l life) explains(a act, o outcome) (bool, life) {
	if a.verb == reads {
		return o.saw == l.sight, l
	}
	next, refusal := l.after(a)
	switch {
	case o.unanswered:
		return true, next
	case o.refused != nil || refusal != nil:
		return o.refused == refusal, next //nolint:errorlint // both are unwrapped error classes
	case a.verb == takes:
		next.lease, next.newest = o.term, o.term
		return o.term > l.newest && o.saw == sight{step: l.step, run: l.run, done: l.done}, next
	case a.verb == reports:
		rest := next.pausedBy != "" || next.cancelling || next.lease == 0
		return o.term == next.lease && o.phase == next.phase && o.rest == rest, next
	default:
		return true, next
	}
}

// after returns the plan's state after an act, and the error class if the act is refused.
func (l life) after(a act) (life, error) {
	switch {
	case a.verb == proposes:
		return l.proposed(a.who)
	case l.phase == "":
		return l, fault.NotFound
	}
	switch a.verb {
	case approves:
		return l.approved(a.who)
	case pauses:
		if !l.held() || l.phase == plan.Cancelled {
			return l, fault.Precondition
		}
		l.pausedBy = cmp.Or(l.pausedBy, a.who)
		return l, nil
	case resumes:
		return l.resumed()
	case cancels:
		return l.cancelled()
	case takes:
		return l.taken()
	default:
		return l.told(a)
	}
}

// held reports whether the plan may still continue at some point.
func (l life) held() bool {
	return l.phase == plan.Approved || l.phase == plan.Running || l.phase == plan.Stopped || l.phase == plan.Cancelled && l.touched
}

// proposed applies a proposal to the model. It resets the state if the plan is new, or was cancelled before any step started. It refuses a
// completed plan, because the plan's subject has changed since the plan was created.
func (l life) proposed(who string) (life, error) {
	switch {
	case l.phase == plan.Completed:
		return l, fault.Precondition
	case l.phase == "", l.phase == plan.Cancelled && !l.touched:
		return life{sight: sight{phase: plan.Proposed, by: who, run: plan.Waiting}, newest: l.newest}, nil
	default:
		return l, nil
	}
}

func (l life) approved(who string) (life, error) {
	switch {
	case l.phase == plan.Proposed:
		l.phase, l.approvedBy = plan.Approved, who
		return l, nil
	case l.held() || l.phase == plan.Completed:
		return l, nil
	default:
		return l, fault.Precondition
	}
}

func (l life) resumed() (life, error) {
	if !l.held() {
		return l, fault.Precondition
	}
	l.pausedBy, l.cancelling = "", false
	if l.phase == plan.Stopped || l.phase == plan.Cancelled {
		l.phase = plan.Running
	}
	return l, nil
}

func (l life) cancelled() (life, error) {
	switch {
	case l.phase == plan.Cancelled:
		return l, nil
	case l.phase == plan.Completed:
		return l, fault.Precondition
	case l.lease != 0:
		l.cancelling = true
		return l, nil
	default:
		return l.ended(plan.Cancelled), nil
	}
}

func (l life) ended(phase plan.Phase) life {
	l.phase, l.lease, l.pausedBy, l.cancelling = phase, 0, "", false
	return l
}

// taken applies a lease request: it grants the lease to any caller, and invalidates the previous lease.
func (l life) taken() (life, error) {
	if l.cancelling && l.lease == 0 {
		l = l.ended(plan.Cancelled)
	}
	if l.phase != plan.Approved && l.phase != plan.Running || l.pausedBy != "" || l.cancelling {
		return l, fault.Precondition
	}
	l.lease = unheard
	return l, nil
}

// told applies a step report to the model. A report about an already verified step does not change that step.
func (l life) told(a act) (life, error) {
	switch {
	case l.lease != a.term:
		return l, fault.Aborted
	case a.step > l.step:
		return l, fault.Invalid
	case a.step == l.step:
		l = l.recorded(a)
	}
	switch {
	case a.event == executor.Stopped:
		l.phase, l.lease = plan.Stopped, 0
	case a.event != executor.StepVerified:
		l.phase = plan.Running
	case l.step == stepsOfALife:
		l = l.ended(plan.Completed)
		l.run = plan.Completed
	case l.begun: // a late report for an earlier step does not end the lease
	case l.cancelling:
		l = l.ended(plan.Cancelled)
	case l.pausedBy != "":
		l.lease = 0
	}
	return l, nil
}

func (l life) recorded(a act) life {
	l.run = plan.Running
	switch a.event {
	case executor.StepProgress:
		l.done = a.done
	case executor.StepVerified:
		l.step, l.done, l.touched, l.begun = l.step+1, 0, true, false
	case executor.Stopped:
		l.run = plan.Stopped
	default:
		l.touched, l.begun = true, true
	}
	return l
}

package fsm

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// entry finds a plan.
func (s *State) entry(id plan.ID) (*Entry, error) {
	e, ok := s.Plans[id]
	if !ok {
		return nil, fault.New(fault.NotFound, "there is no plan %s", id)
	}
	return e, nil
}

func (b *Propose) apply(s *State, c Command) (any, error) {
	p := b.Plan
	if err := s.checkProposable(b); err != nil {
		return nil, err
	}
	if c.Version >= 3 && b.Node != "" && len(p.Excludes) > 0 { // a node's plan must not block cluster-wide plans
		return nil, fault.New(fault.Denied, "plan %s is for node %s, and must not exclude plans for %s",
			p.ID, b.Node, strings.Join(p.Excludes, ", "))
	}
	if known, ok := s.Plans[p.ID]; ok && !known.Over() {
		if c.Version >= 2 && known.Node != b.Node {
			return nil, fault.New(fault.Exists, "plan %s is another node's", p.ID)
		}
		return known.changed(), nil
	}
	if s.proposals() >= maxProposals {
		return nil, fault.New(fault.Precondition, "%d plans wait for approval: cancel those that nobody wants", maxProposals)
	}
	if c.Version >= 2 && b.Node != "" && s.proposalsOf(b.Node) >= maxNodeProposals {
		return nil, fault.New(fault.Precondition, "%d plans for node %s wait for approval: cancel those that nobody wants",
			maxNodeProposals, b.Node)
	}
	e := &Entry{Plan: p, Node: b.Node, On: b.Subject, Phase: plan.Proposed, By: c.Who, At: c.At}
	e.Saw = s.Subjects[e.Subject()].State
	if err := s.checkNotStale(e); err != nil {
		return nil, err
	}
	s.Plans[p.ID] = e
	s.recordEvent(c, string(p.ID), "proposed: %s: %s", e.Subject(), p.What)
	if name := s.approvingPolicy(c, p); name != "" && s.checkConflicts(e) == nil {
		e.Approval, e.Phase = &Approval{By: "policy " + name, At: c.At}, plan.Approved
		s.recordEvent(c, string(p.ID), "approved by policy %s", name)
	}
	return e.changed(), nil
}

// Changed holds the result of a command on a plan. It omits the plan itself, because results are cached in the state and plans can be
// large.
type Changed struct {
	Plan  plan.ID    `json:"plan"`
	Phase plan.Phase `json:"phase"`
}

func (e *Entry) changed() Changed { return Changed{e.Plan.ID, e.Phase} }

// proposals counts the plans that wait for approval.
func (s *State) proposals() int {
	n := 0
	for _, e := range s.Plans {
		if e.Phase == plan.Proposed {
			n++
		}
	}
	return n
}

// proposalsOf counts the plans for a node that wait for approval.
func (s *State) proposalsOf(node storage.NodeID) int {
	n := 0
	for _, e := range s.Plans {
		if e.Phase == plan.Proposed && e.Node == node {
			n++
		}
	}
	return n
}

// checkProposable rejects a plan that can never run.
func (s *State) checkProposable(b *Propose) error {
	if err := b.Plan.Check(); err != nil {
		return err
	}
	if len(b.Plan.Steps) == 0 {
		return fault.New(fault.Invalid, "plan %s has no steps", b.Plan.ID)
	}
	for _, step := range b.Plan.Steps {
		if step.Executor == Coordinator {
			continue
		}
		if step.Executor != "node" {
			return fault.New(fault.Invalid, "plan %s: step %q is for %q, which is neither node nor %s",
				b.Plan.ID, step.What, step.Executor, Coordinator)
		}
		if _, ok := s.Nodes[b.Node]; !ok {
			return fault.New(fault.NotFound, "plan %s: no agent of node %q has reported", b.Plan.ID, b.Node)
		}
	}
	if on := cmp.Or(b.Subject, b.Plan.Subject); s.Subjects[on].Hash == "" {
		return fault.New(fault.Precondition, "plan %s: nothing is known of %s: its state must be told first", b.Plan.ID, on)
	}
	return nil
}

// checkNotStale rejects a plan whose subject has changed since the plan was computed. The error lists the changes.
func (s *State) checkNotStale(e *Entry) error {
	now := s.Subjects[e.Subject()]
	if now.Hash == e.Plan.Parent {
		return nil
	}
	text := "it was made from a state that is not known here"
	if lines := Difference(e.Saw, now.State); len(lines) > 0 {
		text = strings.Join(lines, "; ")
	}
	return fault.New(fault.Precondition, "plan %s is stale: %s has changed since it was made (%s): make a new plan",
		e.Plan.ID, e.Subject(), text)
}

// approvingPolicy returns the name of the first policy that approves the plan automatically, or "".
func (s *State) approvingPolicy(c Command, p plan.Plan) string {
	if len(p.Of(plan.Take))+len(p.Of(plan.Release)) > 0 {
		return ""
	}
	for _, name := range slices.Sorted(maps.Keys(s.Policies)) {
		if c.Version >= 4 && name != ClusterPolicy { // the policy of a class or pool cannot approve other plans
			continue
		}
		kinds := s.Policies[name].Approves
		if !slices.ContainsFunc(p.Steps, func(step plan.Step) bool { return !slices.Contains(kinds, step.Kind) }) {
			return name
		}
	}
	return ""
}

// checkConflicts returns an error if the plan conflicts with another plan that is approved or partly executed (see Entry.Held).
func (s *State) checkConflicts(e *Entry) error {
	for _, id := range slices.Sorted(maps.Keys(s.Plans)) {
		other := s.Plans[id]
		if other == e || !other.Held() {
			continue
		}
		if other.Subject() == e.Subject() {
			return fault.New(fault.Busy, "plan %s is %s for %s, too: let it end, or cancel it", id, other.Phase, e.Subject())
		}
		if slices.Contains(e.Plan.Excludes, other.Subject()) || slices.Contains(other.Plan.Excludes, e.Subject()) {
			return fault.New(fault.Busy, "plan %s is %s for %s, beside which nothing for %s may run: let it end, or cancel it",
				id, other.Phase, other.Subject(), e.Subject())
		}
		for _, d := range e.Plan.Disks {
			if slices.ContainsFunc(other.Plan.Disks, func(o plan.Disk) bool { return o.ID == d.ID }) {
				return fault.New(fault.Busy, "plan %s, which is %s, has disk %s, too: let it end, or cancel it", id, other.Phase, d.ID)
			}
		}
	}
	return nil
}

func (b *Approve) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	if want := e.Plan.Token(); b.Token != want {
		return nil, fault.New(fault.Denied, "approving plan %s asks for the token %q, which names what is at stake", b.Plan, want)
	}
	if e.Held() || e.Phase == plan.Completed {
		return e.changed(), nil
	}
	if e.Phase != plan.Proposed {
		return nil, fault.New(fault.Precondition, "plan %s is %s: propose it anew", b.Plan, e.Phase)
	}
	if err := s.checkNotStale(e); err != nil {
		return nil, err
	}
	if err := s.checkConflicts(e); err != nil {
		return nil, err
	}
	e.Approval, e.Phase = &Approval{By: c.Who, At: c.At}, plan.Approved
	s.recordEvent(c, string(b.Plan), "approved")
	return e.changed(), nil
}

func (b *PausePlan) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	if !e.Held() || e.Phase == plan.Cancelled {
		return nil, fault.New(fault.Precondition, "plan %s is %s: there is nothing to pause", b.Plan, e.Phase)
	}
	own := e.Pause != nil && e.Pause.By == Coordinator
	// Only a user can lift a pause that a user has set.
	if e.Pause == nil || own && (c.Who != Coordinator || c.Version >= 2 && e.Pause.Why != b.Why) {
		e.Pause = &Pause{By: c.Who, Why: b.Why, At: c.At}
		s.recordEvent(c, string(b.Plan), "paused: %s", b.Why)
	}
	return e.changed(), nil
}

func (b *Resume) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	if !e.Held() {
		return nil, fault.New(fault.Precondition, "plan %s is %s: there is nothing to resume", b.Plan, e.Phase)
	}
	if b.PausedBy != "" {
		if e.Pause != nil && e.Pause.By == b.PausedBy {
			e.Pause = nil
			s.recordEvent(c, string(b.Plan), "goes on")
		}
		return e.changed(), nil
	}
	if e.Pause == nil && !e.Cancel && e.Phase != plan.Stopped && e.Phase != plan.Cancelled {
		return e.changed(), nil
	}
	e.Pause, e.Cancel, e.Ended = nil, false, time.Time{}
	if e.Phase == plan.Stopped || e.Phase == plan.Cancelled {
		e.Phase = plan.Running
	}
	s.recordEvent(c, string(b.Plan), "resumed")
	return e.changed(), nil
}

func (b *Cancel) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	// The coordinator confirms a user's cancellation after it has stopped its own work.
	own := c.Version >= 3 && c.Who == Coordinator
	switch {
	case b.Own && e.By != c.Who:
		return nil, fault.New(fault.Denied, "plan %s is no proposal of %s", b.Plan, c.Who)
	case e.Phase == plan.Cancelled:
		return e.changed(), nil
	case e.Over(), b.Own && e.Phase != plan.Proposed:
		return nil, fault.New(fault.Precondition, "plan %s is %s: there is nothing to cancel", b.Plan, e.Phase)
	case own && !e.Cancel:
		return nil, fault.New(fault.Precondition, "the cancellation of plan %s was withdrawn", b.Plan)
	case s.hasActiveLease(e) && (!own || e.Lease.Holder != Coordinator), c.Version >= 3 && !own && e.isMidStep():
		e.Cancel = true
		s.recordEvent(c, string(b.Plan), "to be cancelled before its next step")
	default:
		s.finishPlan(c, e, plan.Cancelled)
		s.recordEvent(c, string(b.Plan), "cancelled")
	}
	return e.changed(), nil
}

func (b *Abandon) apply(s *State, c Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	switch {
	case e.Phase == plan.Abandoned:
		return e.changed(), nil
	case !e.Held():
		return nil, fault.New(fault.Precondition, "plan %s is %s: there is nothing to abandon", b.Plan, e.Phase)
	case s.hasActiveLease(e):
		return nil, fault.New(fault.Busy, "%s works on plan %s now: cancel it first, it ends before its next step", e.Lease.Holder, b.Plan)
	case c.Version >= 3 && e.Phase != plan.Cancelled && e.isMidStep() && !s.isCancelOverdue(e):
		return nil, fault.New(fault.Busy, "plan %s is in the middle of a step that the coordinators end first: cancel it, and abandon it then; "+
			"where Ceph does not answer them, %v later", b.Plan, maxLeaseDuration)
	}
	if executor.Touched(e.Records) { // the subject's state must be reported again
		delete(s.Subjects, e.Subject())
	}
	s.finishPlan(c, e, plan.Abandoned)
	s.recordEvent(c, string(b.Plan), "abandoned at step %d of %d", e.Status().Step+1, len(e.Plan.Steps))
	return e.changed(), nil
}

func (b *EndBegun) apply(s *State, _ Command) (any, error) {
	e, err := s.entry(b.Plan)
	if err != nil {
		return nil, err
	}
	e.Tidy = true
	return e.changed(), nil
}

// isMidStep reports whether the last record shows an unfinished coordinator step, whose temporary changes still need to be cleaned up.
func (e *Entry) isMidStep() bool {
	at, started := executor.Reached(e.Records)
	return started && e.Plan.Steps[at].Executor == Coordinator && e.Records[len(e.Records)-1].Event != executor.Stopped
}

// isCancelOverdue reports whether a cancellation has been pending for so long that no worker will complete it.
func (s *State) isCancelOverdue(e *Entry) bool {
	return e.Cancel && (e.Lease == nil || s.Clock.Sub(e.Lease.Until) > maxLeaseDuration)
}

// hasActiveLease reports whether the plan has an unexpired lease.
func (s *State) hasActiveLease(e *Entry) bool { return e.Lease != nil && e.Lease.Until.After(s.Clock) }

// finishPlan finishes a plan and prunes older finished plans. Old plans first lose the arguments of their steps, and are later removed
// entirely.
func (s *State) finishPlan(c Command, e *Entry, phase plan.Phase) {
	e.Phase, e.Ended, e.Lease, e.Pause, e.Cancel = phase, s.Clock, nil, nil, false
	var over []*Entry
	for _, o := range s.Plans {
		if o.Over() {
			over = append(over, o)
		}
	}
	if len(over) <= maxUntrimmedPlans {
		return
	}
	slices.SortFunc(over, func(a, b *Entry) int {
		return cmp.Or(a.Ended.Compare(b.Ended), cmp.Compare(a.Plan.ID, b.Plan.ID))
	})
	if c.Version >= 2 {
		for _, o := range over[:len(over)-maxUntrimmedPlans] {
			o.trim()
		}
	}
	for _, o := range over[:max(0, len(over)-maxFinishedPlans)] {
		delete(s.Plans, o.Plan.ID)
	}
}

// trim drops the data that was only needed to run the plan. The description stays for the history.
func (e *Entry) trim() {
	if e.Trimmed {
		return
	}
	e.Trimmed, e.Saw, e.Plan.State = true, nil, nil
	e.Plan.Steps = slices.Clone(e.Plan.Steps)
	for i := range e.Plan.Steps {
		e.Plan.Steps[i].Args = nil
	}
}

package uplink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// forwardProposals passes local proposals to the coordinators, which store them from then on.
func (u *Uplink) forwardProposals(ctx context.Context, local []agentapi.Plan) error {
	maps.DeleteFunc(u.refused, func(id plan.ID, _ refusal) bool {
		return !slices.ContainsFunc(local, func(p agentapi.Plan) bool { return p.Plan.ID == id })
	})
	for _, p := range local {
		if p.Status.Phase != plan.Proposed || p.Error != "" || u.inBackoff(p.Plan.ID) {
			continue
		}
		yields, err := u.yields(ctx, p.Plan)
		if err == nil && !yields {
			err = u.propose(ctx, p.Plan)
		}
		switch {
		case yields:
			u.Log.Info("proposal was postponed, because a user has planned something for this OSD", logging.KeyPlan, p.Plan.ID)
			if err := u.Postpone(p.Plan.ID); err != nil {
				return err
			}
		case err == nil:
			u.Log.Info("proposal was sent to the coordinators", logging.KeyPlan, p.Plan.ID, logging.KeyName, p.Plan.Subject)
			u.listedAt = time.Time{}
			delete(u.refused, p.Plan.ID)
			if err := u.Withdraw(p.Plan.ID); err != nil {
				return err
			}
		case errors.Is(err, fault.Unavailable):
			return err
		case u.refuse(p.Plan.ID, err):
			u.Log.Warn("the coordinators rejected a proposal", logging.KeyPlan, p.Plan.ID, logging.KeyError, err)
		}
	}
	return nil
}

// yields reports whether an automatic proposal for an OSD must wait, because a user has planned something for that OSD. The state of an
// OSD's plan includes the disks that the plan uses, and the coordinators keep one state for each subject. So a proposal with another spare
// disk would make the user's plan stale.
func (u *Uplink) yields(ctx context.Context, p plan.Plan) (bool, error) {
	if u.Automatic == nil || !u.Automatic(p.ID) || !strings.HasPrefix(p.Subject, osd.Subject+" ") {
		return false, nil
	}
	if err := u.listPlans(ctx); err != nil {
		return false, err
	}
	for id, m := range u.plans {
		isRecent := time.Since(m.GetProposed().AsTime()) < time.Hour // a forgotten plan must not hide a dead disk's proposal
		if m.GetSubject() == u.subject(p) && isRecent && !u.Automatic(id) && !slices.Contains(u.Agent.Outdated(), id) {
			return true, nil
		}
	}
	return false, nil
}

// refusal records why the coordinators or the agent refused an action on a plan. The action is retried after a pause that doubles each
// time, and whenever the disks change.
type refusal struct {
	why        string
	pause      time.Duration
	until      time.Time
	generation uint64 // the inventory generation at the time of the refusal
}

// These constants bound the pause before a refused action is retried.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// inBackoff reports whether a refused action on a plan is not yet due for a retry.
func (u *Uplink) inBackoff(id plan.ID) bool {
	r, ok := u.refused[id]
	return ok && time.Now().Before(r.until) && u.Inventory().Generation == r.generation
}

// refuse records a refusal, and reports whether its reason is new.
func (u *Uplink) refuse(id plan.ID, err error) bool {
	last := u.refused[id]
	pause := min(max(minBackoff, 2*last.pause), maxBackoff)
	u.refused[id] = refusal{err.Error(), pause, time.Now().Add(pause), u.Inventory().Generation}
	return last.why != err.Error()
}

func (u *Uplink) propose(ctx context.Context, p plan.Plan) error {
	if err := u.reportState(ctx, p); err != nil {
		return err
	}
	data, err := json.Marshal(p)
	if err != nil {
		return fmt.Errorf("encode plan %s: %w", p.ID, err)
	}
	_, err = call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
		return api.ProposePlan(ctx, &v1.ProposePlanRequest{Plan: data, Node: u.Node}, o...)
	})
	if err != nil { // the coordinators may have lost the subject's state
		delete(u.reportedHashes, u.subject(p))
	}
	return err
}

// subject returns the cluster-wide name of a plan's subject.
func (u *Uplink) subject(p plan.Plan) string { return p.Subject + " on " + u.Node }

// reportState reports the current state of a plan's subject to the coordinators.
func (u *Uplink) reportState(ctx context.Context, p plan.Plan) error {
	state, err := u.State(ctx, p)
	if err != nil {
		return err
	}
	hash, err := plan.Hash(state)
	if err != nil {
		return err
	}
	name := u.subject(p)
	if u.reportedHashes[name] == hash {
		return nil
	}
	_, err = call(ctx, u,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.SetSubjectResponse, error) {
			return api.SetSubject(ctx, &v1.SetSubjectRequest{Subject: name, State: state}, o...)
		})
	if err == nil {
		u.reportedHashes[name] = hash
	}
	return err
}

// reportSubjects reports the state of each proposal's subject whenever the disks change. The coordinators check an approval against that
// state.
func (u *Uplink) reportSubjects(ctx context.Context) error {
	generation := u.Inventory().Generation
	if generation == u.reportedGeneration {
		return nil
	}
	for _, id := range u.newestProposals() {
		p, err := u.body(ctx, id)
		if err == nil {
			err = u.reportState(ctx, p)
		}
		if errors.Is(err, fault.Unavailable) {
			return err
		}
		if err != nil {
			u.Log.Debug("cannot report the state of a stack or OSD to the coordinators", logging.KeyPlan, id, logging.KeyError, err)
		}
	}
	u.reportedGeneration = generation
	return nil
}

// newestProposals has one proposal for each subject, because the coordinators keep only one state of it.
func (u *Uplink) newestProposals() map[string]plan.ID {
	newest := map[string]plan.ID{}
	for id, m := range u.plans {
		other := u.plans[newest[m.GetSubject()]]
		if coordinatorapi.PhaseOf(m) == plan.Proposed && (other == nil || m.GetProposed().AsTime().After(other.GetProposed().AsTime())) {
			newest[m.GetSubject()] = id
		}
	}
	return newest
}

// withdraw cancels outdated proposals that were passed to the coordinators.
func (u *Uplink) withdraw(ctx context.Context, local []agentapi.Plan) error {
	outdated := u.Agent.Outdated()
	for id, m := range u.plans {
		isOwn := coordinatorapi.PhaseOf(m) == plan.Proposed && m.GetProposedBy() == "agent/"+u.Node
		if !isOwn || !slices.Contains(outdated, id) && !u.hasLostDisk(ctx, m, local) {
			continue
		}
		_, err := call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
			return api.ChangePlan(ctx, &v1.ChangePlanRequest{Id: string(id), Verb: v1.ChangePlanRequest_VERB_CANCEL}, o...)
		})
		u.listedAt = time.Time{} // list the plans again: this one is cancelled now, or was already approved
		if err != nil {
			return err
		}
		u.Log.Info("outdated proposal was withdrawn", logging.KeyPlan, id)
	}
	return nil
}

// hasLostDisk reports whether another plan has started to use a disk since a proposal has found it free.
func (u *Uplink) hasLostDisk(ctx context.Context, proposal *v1.Plan, local []agentapi.Plan) bool {
	p, err := u.body(ctx, plan.ID(proposal.GetId()))
	return err == nil && slices.ContainsFunc(local, func(other agentapi.Plan) bool {
		isTaken := func(id plan.DiskID) bool { return slices.Contains(other.Plan.Of(plan.Take), id) }
		return other.Plan.ID != p.ID && other.Status.Step > 0 && other.Status.Moved.After(proposal.GetProposed().AsTime()) &&
			other.Status.Phase != plan.Abandoned && slices.ContainsFunc(p.Of(plan.Take), isTaken)
	})
}

// body returns the full plan, which is cached because it never changes.
func (u *Uplink) body(ctx context.Context, id plan.ID) (plan.Plan, error) {
	if p, ok := u.bodies[id]; ok {
		return p, nil
	}
	m, err := u.get(ctx, id)
	if err != nil {
		return plan.Plan{}, err
	}
	p, err := plan.Parse(m.GetPlan())
	if err == nil {
		u.bodies[id] = p
	}
	return p, err
}

func (u *Uplink) get(ctx context.Context, id plan.ID) (*v1.Plan, error) {
	return call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
		return api.GetPlan(ctx, &v1.GetPlanRequest{Id: string(id)}, o...)
	})
}

// listPlans lists this node's unfinished plans, unless the last listing is recent.
func (u *Uplink) listPlans(ctx context.Context) error {
	if time.Since(u.listedAt) < listInterval {
		return nil
	}
	plans := map[plan.ID]*v1.Plan{}
	for token := ""; ; {
		page, err := call(ctx, u,
			func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.ListPlansResponse, error) {
				return api.ListPlans(ctx, &v1.ListPlansRequest{PageToken: token}, o...)
			})
		if err != nil {
			return err
		}
		for _, m := range page.GetPlans() {
			plans[plan.ID(m.GetId())] = m
		}
		if token = page.GetNextPageToken(); token == "" {
			break
		}
	}
	for id := range u.bodies {
		if plans[id] == nil {
			delete(u.bodies, id)
		}
	}
	if len(plans) != len(u.plans) {
		u.reportedGeneration = 0 // report the subjects of the new plans
	}
	u.plans, u.listedAt = plans, time.Now()
	return nil
}

// applyDecisions passes the coordinators' decisions on started plans to the agent: pause, resume, cancel or abandon. One failure does not
// stop the others.
func (u *Uplink) applyDecisions(ctx context.Context, local []agentapi.Plan) error {
	term, err := u.Agent.Term()
	if err != nil || term == 0 { // no coordinator has ordered anything yet
		return err
	}
	var errs []error
	over := map[plan.ID]string{}
	for _, p := range local {
		id := p.Plan.ID
		if p.Status.Phase == plan.Proposed || p.Status.Phase.Final() || p.Error != "" {
			continue
		}
		m, err := u.decided(ctx, id)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if u.plans[id] == nil && isFinal(m) {
			over[id] = m.GetPhase()
		}
		o := orderFor(p, m)
		leased := u.work != nil && u.work.id == id
		if o.Do == "" || u.inBackoff(id) || o.Do == agentapi.Resume && !leased {
			continue
		}
		o.Term, o.ID = term, id
		err = u.sendOrder(ctx, o)
		switch {
		case err == nil:
			delete(u.refused, id)
		case errors.Is(err, fault.Unavailable): // the agent is not ready
			errs = append(errs, err)
		case u.refuse(id, err):
			u.Log.Warn("the agent rejected a command from the coordinators", "verb", o.Do, logging.KeyPlan, id, logging.KeyError, err)
		}
	}
	u.finalPhases = over
	return errors.Join(errs...)
}

// decided returns a plan's state according to the coordinators. For a plan that is finished or predates the coordinators, it queries them
// only once.
func (u *Uplink) decided(ctx context.Context, id plan.ID) (*v1.Plan, error) {
	if m := u.plans[id]; m != nil {
		return m, nil
	}
	if phase, ok := u.finalPhases[id]; ok {
		return &v1.Plan{Phase: phase}, nil
	}
	m, err := u.get(ctx, id)
	if errors.Is(err, fault.NotFound) {
		return &v1.Plan{}, nil
	}
	return m, err
}

// isFinal reports whether the coordinators' decision on a plan is final. It can change only if the plan appears in their list again.
func isFinal(m *v1.Plan) bool {
	phase := coordinatorapi.PhaseOf(m)
	return phase == "" || phase == plan.Cancelled || phase.Final()
}

// sendOrder gives the agent an order, with a timeout so that a hung disk cannot block other orders.
func (u *Uplink) sendOrder(ctx context.Context, o agent.Order) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_, err := u.Agent.Take(ctx, o)
	return err
}

// orderFor returns the order that applies the coordinators' decision to a started plan, if one is needed. It is pure.
func orderFor(p agentapi.Plan, m *v1.Plan) agent.Order {
	moves, phase := p.Status.Phase.Moves(), coordinatorapi.PhaseOf(m)
	switch {
	case phase == plan.Abandoned:
		return agent.Order{Do: agentapi.Abandon, Token: p.Plan.Token()}
	case moves && !p.Cancelling && (m.GetCancelling() || phase == plan.Cancelled):
		return agent.Order{Do: agentapi.Cancel}
	case moves && !p.Pausing && m.GetPausedBy() != "":
		return agent.Order{Do: agentapi.Pause}
	case moves && (p.Pausing || p.Cancelling) && phase == plan.Running && m.GetPausedBy() == "" && !m.GetCancelling():
		return agent.Order{Do: agentapi.Resume} // paused and resumed in one step: no new lease will resume the plan
	default:
		return agent.Order{}
	}
}

// next returns the plan that this node should work on next, among the plans whose next step runs on this node. Running plans come first,
// then the oldest approval. It is a pure function.
func next(plans map[plan.ID]*v1.Plan, node string) *v1.Plan {
	var ready []*v1.Plan
	for _, m := range plans {
		if m.GetWorker() == node && coordinatorapi.PhaseOf(m).Moves() && m.GetPausedBy() == "" {
			ready = append(ready, m)
		}
	}
	if len(ready) == 0 {
		return nil
	}
	return slices.MinFunc(ready, func(a, b *v1.Plan) int {
		if (coordinatorapi.PhaseOf(a) == plan.Running) != (coordinatorapi.PhaseOf(b) == plan.Running) {
			if coordinatorapi.PhaseOf(a) == plan.Running {
				return -1
			}
			return 1
		}
		if c := a.GetApproved().AsTime().Compare(b.GetApproved().AsTime()); c != 0 {
			return c
		}
		return slices.Compare([]byte(a.GetId()), []byte(b.GetId()))
	})
}

package resources

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
)

// ErrChangeInProgress reports a change of a pool that takes longer than one attempt. The next attempt follows it again.
var ErrChangeInProgress = errors.New("the change is in progress")

// PoolPlans runs the changes of existing pools. Both methods return ErrChangeInProgress if the change continues.
type PoolPlans interface {
	// Run starts a change, or follows the unfinished one with the same target.
	Run(ctx context.Context, pool string, p plan.Plan) error
	// Await follows the pool's unfinished change, if it has one. The pool has its new settings long before it has its copies.
	Await(ctx context.Context, pool string) error
}

const (
	// poolChangeTimeout limits how long one attempt waits for a change.
	poolChangeTimeout = 20 * time.Second
	// listTimeout limits how long a pool that needs no change waits for the coordinators.
	listTimeout = 2 * time.Second
)

// raftPlans lets the coordinators that it dials run the changes.
type raftPlans func() (*coordinatorapi.Client, error)

// Run implements PoolPlans.
func (dial raftPlans) Run(ctx context.Context, pool string, p plan.Plan) error {
	api, err := dial()
	if err != nil {
		return err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, poolChangeTimeout)
	defer cancel()
	m, err := findPoolPlan(ctx, api, pool)
	if m != nil {
		var running plan.Plan
		if running, err = api.Body(ctx, m.GetId()); err == nil && targetOf(running) != targetOf(p) {
			m, err = nil, api.Drop(ctx, m.GetId())
		}
	}
	if m == nil && err == nil {
		m, err = proposePoolPlan(ctx, api, pool, p)
	}
	if errors.Is(err, fault.Busy) {
		return fault.New(fault.Precondition, "%w: %v", ErrChangeInProgress, err)
	}
	if err != nil {
		return err
	}
	return followPoolPlan(ctx, api, m)
}

// proposePoolPlan gives the plan a subject of its own pool, and leaves it to the step to notice other changes of the pool.
func proposePoolPlan(ctx context.Context, api *coordinatorapi.Client, pool string, p plan.Plan) (m *v1.Plan, err error) {
	p.Subject, p.Excludes = pools.Subject(pool), []string{rebalance.Subject, pools.SubjectCopies}
	if p.Parent, err = plan.Hash(p.State); err != nil {
		return nil, err
	}
	if p, err = p.Seal(p.Redundancy); err != nil {
		return nil, err
	}
	if m, err = api.Propose(ctx, p, p.State); err != nil {
		return nil, err
	}
	if err := api.Approve(ctx, m); err != nil {
		return nil, errors.Join(err, api.Drop(ctx, m.GetId()))
	}
	return m, nil
}

// Await implements PoolPlans.
func (dial raftPlans) Await(ctx context.Context, pool string) error {
	api, err := dial()
	if err != nil {
		return err
	}
	defer api.Close()
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	m, _ := findPoolPlan(listing, api, pool) // the pool works without the coordinators, whose failure the cluster reports
	if m == nil {
		return nil
	}
	ctx, cancel = context.WithTimeout(ctx, poolChangeTimeout)
	defer cancel()
	return followPoolPlan(ctx, api, m)
}

// findPoolPlan returns the operator's unfinished plan for a pool, or nil. It withdraws a plan that a killed operator has not approved.
func findPoolPlan(ctx context.Context, api *coordinatorapi.Client, pool string) (*v1.Plan, error) {
	list, err := api.Plans(ctx, false)
	i := slices.IndexFunc(list, func(m *v1.Plan) bool {
		return m.GetSubject() == pools.Subject(pool) && m.GetProposedBy() == identity.Operator.String()
	})
	switch {
	case i < 0:
		return nil, err
	case coordinatorapi.PhaseOf(list[i]) == plan.Proposed:
		return nil, api.Drop(ctx, list[i].GetId())
	}
	return list[i], nil
}

// followPoolPlan waits until a plan has completed or ctx is done. It resumes a plan that has failed, because the spec still asks for it.
func followPoolPlan(ctx context.Context, api *coordinatorapi.Client, m *v1.Plan) error {
	_ = api.WatchPlan(ctx, m.GetId(), func(now *v1.Plan) (bool, error) { // the last state counts
		m = now
		return !coordinatorapi.PhaseOf(m).Moves() || m.GetPausedBy() != "", nil
	})
	phase := coordinatorapi.PhaseOf(m)
	if phase == plan.Completed {
		return nil
	}
	text := m.GetWhat()
	for _, j := range coordinatorapi.JobsOf([]*v1.Plan{m}, func(args ...string) string { return "kubectl holdfast " + shell.Join(args...) }) {
		text = j.Text
		if phase == plan.Cancelled {
			text += ": `" + j.Command + "`"
		}
	}
	if phase != plan.Stopped {
		return fault.New(fault.Precondition, "%w: %s", ErrChangeInProgress, text)
	}
	_, err := api.ChangePlan(ctx, &v1.ChangePlanRequest{Id: m.GetId(), Verb: v1.ChangePlanRequest_VERB_RESUME})
	return errors.Join(fault.New(fault.Precondition, "%s", text), err)
}

// poolTarget is what a plan makes of a pool. It stays the same after a partial run.
type poolTarget struct {
	Name string      `json:"name"`
	To   pools.State `json:"to"`
}

func targetOf(p plan.Plan) (t poolTarget) {
	_ = json.Unmarshal(p.Steps[0].Args, &t) // package pools has encoded it
	return t
}

package resources

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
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
		return nil, api.Withdraw(ctx, list[i].GetId())
	}
	return list[i], nil
}

// followPoolPlan waits until a plan has completed or ctx is done. It drops a plan that has failed: it would hold back
// the expansion that may be its remedy, and the next attempt plans from the current spec.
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
	return errors.Join(fault.New(fault.Precondition, "%s", text), api.Drop(ctx, m.GetId()))
}

// DropFailedPoolPlans does the same for the plans that nothing follows, such as that of a deleted resource.
func DropFailedPoolPlans(ctx context.Context, api *coordinatorapi.Client, list []*v1.Plan) (err error) {
	for _, m := range list {
		isOwn := strings.HasPrefix(m.GetSubject(), pools.Subject("")) && m.GetProposedBy() == identity.Operator.String()
		if isOwn && coordinatorapi.PhaseOf(m) == plan.Stopped {
			err = errors.Join(err, api.Drop(ctx, m.GetId()))
		}
	}
	return err
}

var errSizeLocked = errors.New("the pool has the flag nosizechange")

// checkSizeLock returns errSizeLocked if the monitors would refuse a change.
func (s *Connection) checkSizeLock(ctx context.Context, t poolTarget) error {
	now, err := survey.ReadMaps(ctx, s)
	if err != nil {
		return err
	}
	for _, p := range now.OSDs.Pools {
		if p.Name == t.Name && p.Flags&osdmap.FlagNoSizeChange != 0 && (p.Size != t.To.Size || p.MinSize != t.To.MinSize) {
			return errSizeLocked
		}
	}
	return nil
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

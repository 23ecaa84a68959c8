// Package hardware proposes the coordinators' plans for OSDs that have arrived without a plan, and for machines that leave. The supervisor
// and the operator call it with an administrator's connection to Ceph.
//
// Invariant: every call may be repeated. It finds the plan of an earlier call in the raft log, and keeps no state of its own.
//
// It must not import the coordinator.
package hardware

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// Coordinators is the part of coordinatorapi.Client that manages plans.
type Coordinators interface {
	Plans(ctx context.Context, all bool) ([]*v1.Plan, error)
	Body(ctx context.Context, id string) (plan.Plan, error)
	Propose(ctx context.Context, p plan.Plan, state []byte) (*v1.Plan, error)
	Approve(ctx context.Context, m *v1.Plan) error
	Withdraw(ctx context.Context, id string) error
	Drop(ctx context.Context, id string) error
}

// propose submits a plan that does not depend on any state of its subject, because its step reads the cluster when it runs.
func propose(ctx context.Context, api Coordinators, p plan.Plan, seal func(plan.Plan) (plan.Plan, error)) (_ *v1.Plan, err error) {
	p.State, p.Disks = []byte("{}"), []plan.Disk{}
	if p.Parent, err = plan.Hash(p.State); err != nil {
		return nil, err
	}
	if p, err = seal(p); err != nil {
		return nil, err
	}
	return api.Propose(ctx, p, p.State)
}

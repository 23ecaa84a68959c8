package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
)

// Pools lists, explains and plans the pools of the Ceph cluster.
type Pools interface {
	List(ctx context.Context) ([]*coordinatorv1.Pool, error)
	// Explain returns its explanation of a pool as JSON.
	Explain(ctx context.Context, name string) ([]byte, error)
	// Plan returns a plan and the subject's state from which the plan was computed. The callback looks up a policy's spec by name, and
	// returns nil if there is none.
	Plan(ctx context.Context, r *coordinatorv1.PlanPoolRequest, policies func(name string) []byte) (plan.Plan, json.RawMessage, error)
}

// errNoCluster returns the error for a coordinator that has no Ceph cluster.
func errNoCluster() error {
	return fault.New(fault.Unsupported,
		"this coordinator is not configured for a Ceph cluster: start `holdfastd coordinator` with --ceph-monitors")
}

// PlanPool proposes a plan that creates or changes a pool.
func (s *Server) PlanPool(ctx context.Context, r *coordinatorv1.PlanPoolRequest) (*coordinatorv1.Plan, error) {
	if s.pools == nil {
		return nil, errNoCluster()
	}
	specs := map[string][]byte{}
	if err := s.read(ctx, func(state *fsm.State) error {
		for name, p := range state.Policies {
			specs[name] = slices.Clone(p.Spec)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	p, state, err := s.pools.Plan(ctx, r, func(name string) []byte { return specs[name] })
	if errors.Is(err, pools.ErrAllRaised) {
		err = fault.New(fault.Exists, "%v", err)
	}
	if err != nil {
		return nil, err
	}
	return s.proposePlan(ctx, p, state, r.GetDryRun())
}

// proposePlan proposes a new plan. In a dry run it only returns the plan.
func (s *Server) proposePlan(ctx context.Context, p plan.Plan, state json.RawMessage, dry bool) (*coordinatorv1.Plan, error) {
	if dry {
		return planMessage(nil, &fsm.Entry{Plan: p, By: caller(ctx).String(), At: s.now()}, true)
	}
	if err := s.commit(ctx, "", &fsm.SetSubject{Subject: p.Subject, State: state}, nil); err != nil {
		return nil, err
	}
	return s.change(ctx, "", &fsm.Propose{Plan: p})
}

// ListPools lists the pools of the cluster by name.
func (s *Server) ListPools(ctx context.Context, r *coordinatorv1.ListPoolsRequest) (*coordinatorv1.ListPoolsResponse, error) {
	if s.pools == nil {
		return nil, errNoCluster()
	}
	all, err := s.pools.List(ctx)
	if err != nil {
		return nil, err
	}
	list, next := page(all, (*coordinatorv1.Pool).GetName, r.GetPageSize(), r.GetPageToken())
	return &coordinatorv1.ListPoolsResponse{Pools: list, NextPageToken: next}, nil
}

// ExplainPool reports how evenly a pool's data can be distributed.
func (s *Server) ExplainPool(ctx context.Context, r *coordinatorv1.ExplainPoolRequest) (*coordinatorv1.ExplainPoolResponse, error) {
	if s.pools == nil {
		return nil, errNoCluster()
	}
	data, err := s.pools.Explain(ctx, r.GetName())
	return &coordinatorv1.ExplainPoolResponse{Explanation: data}, err
}

// page returns one page of a list that is sorted by name. The token is the last name on the previous page.
func page[T any](all []T, name func(T) string, size uint32, token string) (part []T, next string) {
	first := 0
	if token != "" {
		for first < len(all) && name(all[first]) <= token {
			first++
		}
	}
	part = all[first:min(len(all), first+pageSize(size))]
	if first+len(part) < len(all) {
		next = name(part[len(part)-1])
	}
	return part, next
}

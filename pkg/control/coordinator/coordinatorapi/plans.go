package coordinatorapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// PhaseOf returns a plan's phase. It is "" for the result of a dry run.
func PhaseOf(m *v1.Plan) plan.Phase { return plan.Phase(m.GetPhase()) }

// StatusOf returns a plan's progress.
func StatusOf(m *v1.Plan) (s executor.Status, _ error) {
	if err := json.Unmarshal(m.GetStatus(), &s); err != nil {
		return s, fmt.Errorf("read the status of plan %s: %w", m.GetId(), err)
	}
	return s, nil
}

// pageSize is the largest page that the coordinators send.
const pageSize = 1000

// Plans lists the unfinished plans by ID, or all plans. The list omits their steps.
func (c *Client) Plans(ctx context.Context, all bool) (list []*v1.Plan, _ error) {
	for token, more := "", true; more; more = token != "" {
		page, err := Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.ListPlansResponse, error) {
			return api.ListPlans(ctx, &v1.ListPlansRequest{Over: all, PageSize: pageSize, PageToken: token}, o...)
		})
		if err != nil {
			return nil, err
		}
		list, token = append(list, page.GetPlans()...), page.GetNextPageToken()
	}
	return list, nil
}

// Plan returns a plan with its steps, unless it finished long ago.
func (c *Client) Plan(ctx context.Context, id string) (*v1.Plan, error) {
	return Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.Plan, error) {
		return api.GetPlan(ctx, &v1.GetPlanRequest{Id: id}, o...)
	})
}

// ChangePlan approves, pauses, resumes, cancels or abandons a plan.
func (c *Client) ChangePlan(ctx context.Context, r *v1.ChangePlanRequest) (*v1.Plan, error) {
	return Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.Plan, error) {
		return api.ChangePlan(ctx, r, o...)
	})
}

// watchRetryDelay is the delay before a watcher tries the members again.
const watchRetryDelay = time.Second

// WatchPlan passes each change of a plan to the function, until that returns true or an error. It follows changes of the leader.
func (c *Client) WatchPlan(ctx context.Context, id string, isDone func(*v1.Plan) (bool, error)) error {
	for {
		for _, address := range c.Addresses(ctx) {
			if err := c.watchAt(ctx, address, id, isDone); ctx.Err() != nil || !errors.Is(err, fault.Unavailable) {
				return err
			}
		}
		if !wait.For(ctx, watchRetryDelay) {
			return ctx.Err()
		}
	}
}

func (c *Client) watchAt(ctx context.Context, address, id string, isDone func(*v1.Plan) (bool, error)) error {
	api, err := c.At(address)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := api.WatchPlans(ctx, &v1.WatchPlansRequest{Id: id})
	if err != nil {
		return fault.FromStatus(err)
	}
	for {
		m, err := stream.Recv()
		if err != nil {
			return fault.FromStatus(err)
		}
		if done, err := isDone(m); done || err != nil {
			return err
		}
	}
}

// Policies returns all policies, by name.
func (c *Client) Policies(ctx context.Context) (map[string]*v1.Policy, error) {
	all := map[string]*v1.Policy{}
	for token, more := "", true; more; more = token != "" {
		page, err := Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.ListPoliciesResponse, error) {
			return api.ListPolicies(ctx, &v1.ListPoliciesRequest{PageToken: token}, o...)
		})
		if err != nil {
			return nil, err
		}
		for _, p := range page.GetPolicies() {
			all[p.GetName()] = p
		}
		token = page.GetNextPageToken()
	}
	return all, nil
}

// riseTimeout is how long a new cluster needs to raise its version.
const riseTimeout = 10 * time.Second

// PoliciesForExpansion is PolicySpecs, but returns fault.Unsupported if the coordinators cannot run an expansion.
func (c *Client) PoliciesForExpansion(ctx context.Context) (map[string][]byte, error) {
	var version clusterversion.State
	started := time.Now()
	err := wait.Until(ctx, retryInterval, func() (_ bool, err error) {
		version, err = c.ClusterVersion(ctx)
		return !version.CanRise() || time.Since(started) > riseTimeout, err
	})
	if err != nil {
		return nil, err
	}
	if version.Version == clusterversion.Oldest {
		return nil, fault.New(fault.Unsupported, "not all machines are upgraded")
	}
	probe, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	_, err = Call(probe, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.ListPoolsResponse, error) {
		return api.ListPools(ctx, &v1.ListPoolsRequest{PageSize: 1}, o...)
	})
	if errors.Is(err, fault.Unsupported) {
		return nil, fault.New(fault.Unsupported, "the coordinators are not configured for a Ceph cluster")
	}
	return c.PolicySpecs(ctx) // the caller reports if Ceph does not respond
}

// PolicySpecs returns the specs of all policies, by name.
func (c *Client) PolicySpecs(ctx context.Context) (map[string][]byte, error) {
	policies, err := c.Policies(ctx)
	specs := map[string][]byte{}
	for name, p := range policies {
		specs[name] = p.GetSpec()
	}
	return specs, err
}

// Propose submits a plan without steps for a node. The state is the one that it was computed from.
func (c *Client) Propose(ctx context.Context, p plan.Plan, state []byte) (*v1.Plan, error) {
	data, err := json.Marshal(p)
	if err != nil {
		return nil, fmt.Errorf("encode plan %s: %w", p.ID, err)
	}
	return Call(ctx, c, func(ctx context.Context, api Member, o ...CallOption) (*v1.Plan, error) {
		if _, err := api.SetSubject(ctx, &v1.SetSubjectRequest{Subject: p.Subject, State: state}, o...); err != nil {
			return nil, err
		}
		return api.ProposePlan(ctx, &v1.ProposePlanRequest{Plan: data}, o...)
	})
}

// Body returns an unfinished plan with its steps.
func (c *Client) Body(ctx context.Context, id string) (p plan.Plan, _ error) {
	m, err := c.Plan(ctx, id)
	if err == nil {
		p, err = plan.Parse(m.GetPlan())
	}
	if err != nil {
		return p, fmt.Errorf("read plan %s: %w", id, err)
	}
	return p, nil
}

// Approve approves a plan, unless a policy already has.
func (c *Client) Approve(ctx context.Context, m *v1.Plan) error {
	if PhaseOf(m) != plan.Proposed {
		return nil
	}
	r := &v1.ChangePlanRequest{Id: m.GetId(), Verb: v1.ChangePlanRequest_VERB_APPROVE, Token: m.GetToken()}
	if _, err := c.ChangePlan(ctx, r); err != nil {
		return fmt.Errorf("approve plan %s: %w", m.GetId(), err)
	}
	return nil
}

// Withdraw cancels a proposal. If somebody has approved it meanwhile, it continues.
func (c *Client) Withdraw(ctx context.Context, id string) error {
	m, err := c.Plan(ctx, id)
	if err == nil && PhaseOf(m) == plan.Proposed {
		m, err = c.ChangePlan(ctx, &v1.ChangePlanRequest{Id: id, Verb: v1.ChangePlanRequest_VERB_CANCEL})
		if err == nil && m.GetApproved() != nil {
			_, err = c.ChangePlan(ctx, &v1.ChangePlanRequest{Id: id, Verb: v1.ChangePlanRequest_VERB_RESUME})
		}
	}
	if err != nil && !errors.Is(err, fault.Precondition) { // it is already over
		return fmt.Errorf("withdraw plan %s: %w", id, err)
	}
	return nil
}

// Drop withdraws a proposal, or cancels and abandons a plan. It returns fault.Busy until a running step has stopped.
func (c *Client) Drop(ctx context.Context, id string) error {
	m, err := c.ChangePlan(ctx, &v1.ChangePlanRequest{Id: id, Verb: v1.ChangePlanRequest_VERB_CANCEL})
	if err == nil && (PhaseOf(m) != plan.Cancelled || m.GetApproved() != nil) {
		_, err = c.ChangePlan(ctx, &v1.ChangePlanRequest{Id: id, Verb: v1.ChangePlanRequest_VERB_ABANDON})
	}
	if err != nil && !errors.Is(err, fault.Precondition) { // it is already over
		return fmt.Errorf("end plan %s: %w", id, err)
	}
	return nil
}

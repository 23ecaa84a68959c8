package backend

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

// coordinated holds the data that the coordinators provide.
type coordinated struct {
	plans  []agentapi.PlanReport
	events []model.Event
	nodes  []model.Maintenance
}

// planReader reads plans and history from the coordinators. Plans never change, so it fetches each body once.
type planReader struct {
	dial      func(ctx context.Context, user string) (*coordinatorapi.Client, error)
	bodies    map[string]*plan.Plan
	withNodes bool
}

const (
	coordinatorTimeout = 8 * time.Second
	finishedPlansShown = 20
	pageSize           = 1000
)

type api = coordinatorapi.Member

// call calls a method of the leader. The request must be safe to repeat.
func call[In, Out any](
	ctx context.Context, c *coordinatorapi.Client, method func(api, context.Context, In, ...coordinatorapi.CallOption) (Out, error), in In,
) (Out, error) {
	return coordinatorapi.Call(ctx, c, func(ctx context.Context, leader api, o ...coordinatorapi.CallOption) (Out, error) {
		return method(leader, ctx, in, o...)
	})
}

func (r *planReader) read(ctx context.Context) (all coordinated, err error) {
	ctx, cancel := context.WithTimeout(ctx, coordinatorTimeout)
	defer cancel()
	client, err := r.dial(ctx, "")
	if err != nil {
		return all, err
	}
	defer client.Close()
	if all.plans, err = r.readPlans(ctx, client); err != nil {
		if ctx.Err() != nil {
			err = fault.New(fault.Unavailable, "no coordinator responds as the leader")
		}
		return all, err
	}
	history, err := call(ctx, client, api.ListHistory, &v1.ListHistoryRequest{PageSize: maxEvents})
	for _, e := range history.GetEvents() {
		text := e.GetWhat()
		if e.GetOn() != "" && !strings.HasSuffix(e.GetWho(), "/"+e.GetOn()) {
			text = e.GetOn() + ": " + text
		}
		all.events = append(all.events, model.Event{At: e.GetAt().AsTime(), Kind: model.EventPlan, Who: e.GetWho(), Text: text})
	}
	if err != nil || !r.withNodes {
		return all, err
	}
	nodes, err := call(ctx, client, api.ListNodes, &v1.ListNodesRequest{PageSize: pageSize})
	for _, n := range nodes.GetNodes() {
		all.nodes = append(all.nodes, model.Maintenance{Node: n.GetName(), Why: n.GetMaintenance()})
	}
	return all, err
}

func (r *planReader) readPlans(ctx context.Context, client *coordinatorapi.Client) (list []agentapi.PlanReport, err error) {
	messages, err := client.Plans(ctx, true)
	if err != nil {
		return nil, err
	}
	slices.SortFunc(messages, func(a, b *v1.Plan) int { return changed(b).Compare(changed(a)) })
	bodies, finished := map[string]*plan.Plan{}, 0
	defer func() {
		if err == nil {
			r.bodies = bodies
		}
	}()
	for _, m := range messages {
		if m.GetEnded() != nil {
			if finished++; finished > finishedPlansShown {
				continue
			}
		}
		body, err := r.body(ctx, client, m)
		if err != nil {
			return nil, err
		}
		bodies[m.GetId()] = body
		p, err := planOf(m, body)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

// body returns a plan's body, or nil if the coordinators no longer store the plan's steps.
func (r *planReader) body(ctx context.Context, client *coordinatorapi.Client, m *v1.Plan) (*plan.Plan, error) {
	if body, known := r.bodies[m.GetId()]; known && (body != nil || m.GetEnded() != nil) {
		return body, nil
	}
	whole, err := client.Plan(ctx, m.GetId())
	if err != nil || len(whole.GetPlan()) == 0 {
		return nil, err
	}
	p, err := plan.Parse(whole.GetPlan())
	if err != nil {
		return nil, err
	}
	if r.bodies == nil {
		r.bodies = map[string]*plan.Plan{}
	}
	r.bodies[m.GetId()] = agentapi.Brief(p) // kept even if a later call fails
	return r.bodies[m.GetId()], nil
}

func changed(m *v1.Plan) time.Time {
	return cmp.Or[*timestamppb.Timestamp](m.GetEnded(), m.GetApproved(), m.GetProposed()).AsTime()
}

func planOf(m *v1.Plan, body *plan.Plan) (agentapi.PlanReport, error) {
	p := agentapi.PlanReport{
		ID: plan.ID(m.GetId()), Node: m.GetNode(), Subject: m.GetSubject(), What: m.GetWhat(), Phase: coordinatorapi.PhaseOf(m),
		Body: body, Over: m.GetEnded() != nil, Changed: changed(m), ApprovedBy: m.GetApprovedBy(), Superseded: m.GetSupersededWhy(),
	}
	if body != nil {
		p.Subject = body.Subject // the plan's own subject omits the node's name
	}
	if p.Phase == plan.Approved {
		p.Phase = plan.Waiting
	}
	if m.GetPausedBy() != "" && p.Phase.Moves() {
		p.Phase, p.PausedWhy = plan.Paused, m.GetPausedWhy()
	}
	var err error
	p.Status, err = coordinatorapi.StatusOf(m)
	return p, err
}

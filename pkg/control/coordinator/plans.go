package coordinator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
)

// maxPlanSize is the maximum size of a plan, in bytes.
const maxPlanSize = 4 << 20

// ProposePlan submits a plan. An agent may only propose plans for its own node.
func (s *Server) ProposePlan(ctx context.Context, r *coordinatorv1.ProposePlanRequest) (*coordinatorv1.Plan, error) {
	if len(r.GetPlan()) > maxPlanSize {
		return nil, fault.New(fault.Range, "the plan is too large: %d bytes (the limit is %d)", len(r.GetPlan()), maxPlanSize)
	}
	p, err := plan.Parse(r.GetPlan())
	if err != nil {
		return nil, err
	}
	node := r.GetNode()
	if identity := caller(ctx); identity.Role == pki.Agent {
		own := p.Steps
		if osd.Makes(p) || osd.Purges(p) {
			own = slices.DeleteFunc(slices.Clone(own), expansion.IsStep)
		}
		if node != identity.Name || slices.ContainsFunc(own, func(step plan.Step) bool { return step.Executor == fsm.Coordinator }) {
			return nil, fault.New(fault.Denied, "%s may only propose plans for the disks of its own node, %s", identity, identity.Name)
		}
	}
	return s.change(ctx, r.GetKey(), &fsm.Propose{Plan: p, Node: storage.NodeID(node), Subject: nodeSubjectName(p.Subject, node)})
}

// nodeSubjectName returns the cluster-wide name of a node's subject, such as "stack media on n1". It returns "" if subject is already a
// cluster-wide name.
func nodeSubjectName(subject, node string) string {
	if node == "" || strings.HasSuffix(subject, " on "+node) {
		return ""
	}
	return subject + " on " + node
}

// defaultBackfills is the default number of shards that move to or from one OSD in a wave.
const defaultBackfills = 8

// PlanRebalance computes a plan from the cluster's current state and proposes it.
func (s *Server) PlanRebalance(ctx context.Context, r *coordinatorv1.PlanRebalanceRequest) (*coordinatorv1.Plan, error) {
	if s.planner == nil {
		return nil, errNoCluster()
	}
	backfills := int(r.GetWaveBackfills())
	if err := s.read(ctx, func(state *fsm.State) error {
		backfills = cmp.Or(backfills, state.Throttle.Backfills, defaultBackfills)
		return nil
	}); err != nil {
		return nil, err
	}
	p, state, err := s.planner.Rebalance(ctx, r, backfills)
	if err != nil {
		return nil, err
	}
	return s.proposePlan(ctx, p, state, r.GetDryRun())
}

// ChangePlan approves, pauses, resumes, cancels or abandons a plan. An agent may only withdraw its own proposals.
func (s *Server) ChangePlan(ctx context.Context, r *coordinatorv1.ChangePlanRequest) (*coordinatorv1.Plan, error) {
	id := plan.ID(r.GetId())
	identity := caller(ctx)
	if identity.Role == pki.Agent && r.GetVerb() != coordinatorv1.ChangePlanRequest_VERB_CANCEL {
		return nil, fault.New(fault.Denied, "%s may only withdraw its own proposals", identity)
	}
	var b fsm.Body
	switch r.GetVerb() {
	case coordinatorv1.ChangePlanRequest_VERB_APPROVE:
		b = &fsm.Approve{Plan: id, Token: r.GetToken()}
	case coordinatorv1.ChangePlanRequest_VERB_PAUSE:
		b = &fsm.PausePlan{Plan: id, Why: cmp.Or(r.GetWhy(), "no reason given")}
	case coordinatorv1.ChangePlanRequest_VERB_RESUME:
		b = &fsm.Resume{Plan: id}
	case coordinatorv1.ChangePlanRequest_VERB_CANCEL:
		b = &fsm.Cancel{Plan: id, Own: identity.Role == pki.Agent}
	case coordinatorv1.ChangePlanRequest_VERB_ABANDON:
		b = &fsm.Abandon{Plan: id}
	case coordinatorv1.ChangePlanRequest_VERB_UNSPECIFIED:
		fallthrough
	default:
		return nil, fault.New(fault.Invalid, "plan %s: unknown verb %v", id, r.GetVerb())
	}
	return s.change(ctx, r.GetKey(), b)
}

// change commits a command on a plan and returns the updated plan.
func (s *Server) change(ctx context.Context, key string, b fsm.Body) (*coordinatorv1.Plan, error) {
	var done fsm.Changed
	if err := s.commit(ctx, key, b, &done); err != nil {
		return nil, err
	}
	var m *coordinatorv1.Plan
	err := fault.New(fault.NotFound, "plan %s no longer exists", done.Plan)
	s.log.View(func(state *fsm.State) { // this member was the leader, so it has already applied the command
		if e, ok := state.Plans[done.Plan]; ok {
			m, err = planMessage(state, e, true)
		}
	})
	return m, err
}

// GetPlan returns a plan.
func (s *Server) GetPlan(ctx context.Context, r *coordinatorv1.GetPlanRequest) (m *coordinatorv1.Plan, err error) {
	err = s.read(ctx, func(state *fsm.State) error {
		e, ok := state.Plans[plan.ID(r.GetId())]
		if !ok || !canSeePlan(caller(ctx), e) {
			return fault.New(fault.NotFound, "there is no plan %s", r.GetId())
		}
		m, err = planMessage(state, e, true)
		return err
	})
	return m, err
}

// canSeePlan reports whether a caller may see a plan. Agents only see the plans of their own nodes.
func canSeePlan(identity pki.Identity, e *fsm.Entry) bool {
	return identity.Role != pki.Agent || string(e.Node) == identity.Name
}

// The default and the maximum size of a page.
const (
	defaultPageSize = 100
	maxPageSize     = 1000
)

func pageSize(asked uint32) int {
	return min(cmp.Or(int(asked), defaultPageSize), maxPageSize)
}

// ListPlans lists plans, sorted by ID. A page token is the last ID of the previous page.
func (s *Server) ListPlans(ctx context.Context, r *coordinatorv1.ListPlansRequest) (*coordinatorv1.ListPlansResponse, error) {
	response := &coordinatorv1.ListPlansResponse{}
	err := s.read(ctx, func(state *fsm.State) error {
		for _, id := range slices.Sorted(maps.Keys(state.Plans)) {
			e := state.Plans[id]
			if string(id) <= r.GetPageToken() || e.Over() && !r.GetOver() || !canSeePlan(caller(ctx), e) {
				continue
			}
			if len(response.Plans) == pageSize(r.GetPageSize()) {
				response.NextPageToken = response.GetPlans()[len(response.GetPlans())-1].GetId()
				return nil
			}
			m, err := planMessage(state, e, false)
			if err != nil {
				return err
			}
			response.Plans = append(response.Plans, m)
		}
		return nil
	})
	return response, err
}

// leaderCheckInterval is how often the leader confirms its leadership while a watched plan does not change.
const leaderCheckInterval = 10 * time.Second

// minWatchInterval is the minimum time between two reads of the state for one watcher.
const minWatchInterval = 100 * time.Millisecond

// WatchPlans sends plans whenever they change. It returns when this member loses leadership or the watched plan finishes.
func (s *Server) WatchPlans(r *coordinatorv1.WatchPlansRequest, stream coordinatorv1.Coordinator_WatchPlansServer) error {
	ctx := stream.Context()
	sent := map[plan.ID]string{}
	for {
		changed := s.log.Changed()
		list, over, err := s.changedPlans(ctx, plan.ID(r.GetId()), sent)
		if err != nil {
			return err
		}
		for _, m := range list {
			if err := stream.Send(m); err != nil {
				return err
			}
		}
		if over {
			return nil
		}
		for _, wait := range []<-chan struct{}{changed, after(ctx, minWatchInterval)} {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-wait:
			case <-time.After(leaderCheckInterval): // a partitioned leader sees no changes, so confirm the leadership
			}
		}
	}
}

// after returns a channel that is closed after d or when ctx is done.
func after(ctx context.Context, d time.Duration) <-chan struct{} {
	ctx, cancel := context.WithTimeout(ctx, d)
	context.AfterFunc(ctx, cancel)
	return ctx.Done()
}

// changedPlans returns the plans that have changed since they were last sent, and records them in the map as sent.
func (s *Server) changedPlans(ctx context.Context, id plan.ID, sent map[plan.ID]string) (list []*coordinatorv1.Plan, over bool, err error) {
	err = s.read(ctx, func(state *fsm.State) error {
		if e, ok := state.Plans[id]; id != "" {
			if !ok || !canSeePlan(caller(ctx), e) {
				return fault.New(fault.NotFound, "there is no plan %s", id)
			}
			over = e.Over()
		}
		for _, key := range slices.Sorted(maps.Keys(state.Plans)) {
			e := state.Plans[key]
			if id != "" && key != id || id == "" && e.Over() && sent[key] == "" || !canSeePlan(caller(ctx), e) {
				continue
			}
			m, err := planMessage(state, e, false)
			if err != nil {
				return err
			}
			if text := m.String(); text != sent[key] {
				sent[key] = text
				list = append(list, m)
			}
		}
		return nil
	})
	return list, over, err
}

// noteOn explains why an unfinished plan does not move, or returns "".
func noteOn(state *fsm.State, e *fsm.Entry) string {
	if e.Phase == plan.Cancelled && isExpanding(e) {
		return fmt.Sprintf("the OSDs run, and Ceph finishes the copies that it has begun: to continue, run `holdfast plan resume %[1]s`; "+
			"to leave the data where it is, run `holdfast plan abandon %[1]s`", shell.Quote(string(e.Plan.ID)))
	}
	if e.Phase == plan.Cancelled && !e.Over() {
		return osd.DescribeCancelled(e.Plan, e.Status().Step)
	}
	if e.Phase != plan.Approved && e.Phase != plan.Running || e.Pause != nil || e.Lease != nil || e.Worker() == fsm.Coordinator {
		return ""
	}
	if why := state.Nodes[e.Node].Maintenance; why != "" {
		return fmt.Sprintf("it waits for the end of the maintenance of %s (%s): run `holdfast nodes maintenance %s --end`", e.Node, why,
			shell.Quote(string(e.Node)))
	}
	for _, id := range slices.Sorted(maps.Keys(state.Plans)) {
		if other := state.Plans[id]; other.Node == e.Node && other.Lease != nil && other.Lease.Holder == e.Worker() {
			return fmt.Sprintf("it waits for plan %s, because a node runs one plan at a time: %s", id, other.Plan.What)
		}
	}
	return ""
}

// planMessage converts a plan to its API message. A plan that was not proposed needs no state.
func planMessage(state *fsm.State, e *fsm.Entry, whole bool) (*coordinatorv1.Plan, error) {
	at := e.Status()
	at.Note, at.Expands, at.IsStage = noteOn(state, e), expansion.Includes(e.Plan), isStage(e)
	at.Done, at.Total = at.Bytes(e.Plan)
	if e.Over() {
		at.Forecast, at.Progress.Rate = 0, 0
	} else {
		at = at.WithForecast(e.Plan, e.Records)
	}
	status, err := json.Marshal(at)
	if err != nil {
		return nil, fault.New(fault.Invalid, "encode status of plan %s: %w", e.Plan.ID, err)
	}
	m := &coordinatorv1.Plan{
		Id: string(e.Plan.ID), Node: string(e.Node), Phase: string(e.Phase), ProposedBy: e.By, Proposed: timestamppb.New(e.At),
		Cancelling: e.Cancel, Worker: e.Worker(), Status: status, Token: e.Plan.Token(), Subject: e.Subject(), What: e.Plan.What,
	}
	if e.Approval != nil {
		m.ApprovedBy, m.Approved = e.Approval.By, timestamppb.New(e.Approval.At)
	}
	if e.Pause != nil {
		m.PausedBy, m.PausedWhy = e.Pause.By, e.Pause.Why
	}
	if e.Superseded != nil {
		m.SupersededBy, m.SupersededWhy = string(e.Superseded.By), e.Superseded.Why
	}
	if !e.Ended.IsZero() {
		m.Ended = timestamppb.New(e.Ended)
	}
	if whole && !e.Trimmed {
		if m.Plan, err = json.Marshal(e.Plan); err != nil {
			return nil, fault.New(fault.Invalid, "encode plan %s: %w", e.Plan.ID, err)
		}
	}
	return m, nil
}

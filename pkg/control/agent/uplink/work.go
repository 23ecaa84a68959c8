package uplink

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/agent"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

const (
	leaseDuration    = time.Minute
	renewAfter       = leaseDuration / 3
	progressInterval = 5 * time.Second
)

// work holds this node's lease, and tracks how much of the journal was reported under that lease.
type work struct {
	id         plan.ID
	subject    string
	term       uint64
	step       int // the first step that has not been reported as verified
	records    int // the number of journal records that were reported
	last       *executor.Record
	renewed    time.Time
	progressAt time.Time // when progress was last reported
}

// leaseNext leases the next plan, unless the node already has a lease.
func (u *Uplink) leaseNext(ctx context.Context, local []agentapi.Plan) error {
	if u.work != nil {
		return nil
	}
	m := next(u.plans, u.Node)
	if m == nil {
		return nil
	}
	return u.lease(ctx, plan.ID(m.GetId()), local)
}

// lease takes a plan's lease and orders the agent to run the plan under that lease's term.
func (u *Uplink) lease(ctx context.Context, id plan.ID, local []agentapi.Plan) error {
	w, err := call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Work, error) {
		return api.TakeWork(ctx, &v1.TakeWorkRequest{Plan: string(id), For: durationpb.New(leaseDuration)}, o...)
	})
	u.listedAt = time.Time{} // the list of plans has changed or was outdated
	if errors.Is(err, fault.Precondition) || errors.Is(err, fault.Denied) || errors.Is(err, fault.NotFound) {
		u.Log.Debug("the coordinator did not grant the plan's lease", logging.KeyPlan, id, logging.KeyError, err)
		return nil
	}
	if err != nil {
		return err
	}
	p, err := plan.Parse(w.GetPlan())
	if err != nil {
		return err
	}
	var known []executor.Record
	if err := json.Unmarshal(w.GetRecords(), &known); err != nil {
		return fmt.Errorf("read the journal of plan %s: %w", id, err)
	}
	verified, _ := executor.Reached(known)
	u.work = &work{id: id, subject: u.subject(p), term: w.GetLease().GetTerm(), step: verified, renewed: time.Now()}
	err = u.order(ctx, p, local)
	if err == nil || errors.Is(err, fault.Unavailable) || ctx.Err() != nil {
		if err != nil {
			u.work = nil // the agent is not ready: retry later
		}
		return err
	}
	u.Log.Warn("the agent rejected a plan", logging.KeyPlan, id, logging.KeyError, err)
	return u.send(ctx, executor.Record{Event: executor.Stopped, Step: verified, Error: err.Error()})
}

// order makes the agent start or resume a plan.
func (u *Uplink) order(ctx context.Context, p plan.Plan, local []agentapi.Plan) error {
	if err := u.sendOrder(ctx, agent.Order{Term: u.work.term, Do: agentapi.Approve, Plan: &p, Token: p.Token()}); err != nil {
		return err
	}
	at := slices.IndexFunc(local, func(l agentapi.Plan) bool { return l.Plan.ID == p.ID })
	if at < 0 || !needsResume(local[at]) {
		return nil
	}
	return u.sendOrder(ctx, agent.Order{Term: u.work.term, Do: agentapi.Resume, ID: p.ID, Done: u.work.step})
}

// needsResume reports whether a local plan needs a resume order to continue.
func needsResume(p agentapi.Plan) bool {
	switch p.Status.Phase {
	case plan.Stopped, plan.Cancelled, plan.Paused:
		return true
	default:
		return p.Pausing || p.Cancelling
	}
}

// report sends the new journal records and the step's progress. If there is nothing to send, it renews the lease.
func (u *Uplink) report(ctx context.Context) error {
	w := u.work
	if w == nil {
		return nil
	}
	records, err := u.Records(w.id)
	if err != nil {
		return err
	}
	for w.records < len(records) {
		if r := records[w.records]; w.shouldSend(r, w.records == len(records)-1) {
			if err := u.send(ctx, r); err != nil || u.work != w {
				return err
			}
		}
		w.records++
	}
	return u.reportProgress(ctx, w)
}

// shouldSend reports whether a record must be sent. The coordinators deduce that a plan is complete or paused, so those records are not
// sent. A record of a stop or a cancellation is sent only if it is the journal's last record.
func (w *work) shouldSend(r executor.Record, newest bool) bool {
	switch r.Event {
	case executor.StepBegun, executor.StepDone, executor.StepVerified:
		return r.Step >= w.step
	case executor.Stopped, executor.Cancelled, executor.Abandoned:
		return newest
	default:
		return false
	}
}

// isDue reports whether progress must be sent: bytes at intervals, and the start and the end of a delay at once.
func (w *work) isDue(p executor.Progress) bool {
	reported := ""
	if w.last != nil && w.last.Progress != nil {
		reported = w.last.Progress.Held
	}
	return p.Held != reported || p.Total > 0 && time.Since(w.progressAt) >= progressInterval
}

// reportProgress reports the agent's status of the running step.
func (u *Uplink) reportProgress(ctx context.Context, w *work) error {
	list, err := u.Agent.Plans()
	if err != nil {
		return err
	}
	at := slices.IndexFunc(list, func(p agentapi.Plan) bool { return p.Plan.ID == w.id })
	if at < 0 {
		return u.send(ctx, executor.Record{Event: executor.Stopped, Step: w.step, Error: "the plan no longer exists on the node"})
	}
	s := list[at].Status
	switch {
	case s.Phase == plan.Stopped: // the plan could not start, so it has no journal
		return u.send(ctx, executor.Record{Event: executor.Stopped, Step: w.step, Error: s.Error})
	case s.Phase == plan.Paused:
		u.work = nil // drop the lease until the plan is resumed
		return nil
	case s.Phase == plan.Running && s.Step == w.step && w.isDue(s.Progress):
		w.progressAt = time.Now()
		return u.send(ctx, executor.Record{Event: executor.StepProgress, Step: s.Step, Progress: &s.Progress})
	case time.Since(w.renewed) < renewAfter:
		return nil
	case w.last != nil && w.last.Step == w.step:
		return u.send(ctx, *w.last)
	default: // the plan waits for another plan of this node
		u.work = nil
		return u.lease(ctx, w.id, list)
	}
}

// send reports a record and applies the response, which may release the lease.
func (u *Uplink) send(ctx context.Context, r executor.Record) error {
	w := u.work
	if r.Event == executor.Abandoned {
		r.Event, r.State, r.Error = executor.Stopped, nil,
			"the plan was abandoned on the node only: also abandon it on the coordinators, with `holdfast plan abandon`"
	}
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("encode record: %w", err)
	}
	o, err := call(ctx, u, func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Orders, error) {
		return api.ReportStep(ctx, &v1.ReportStepRequest{
			Plan: string(w.id), Term: w.term, Record: data, For: durationpb.New(leaseDuration),
		}, o...)
	})
	switch {
	case errors.Is(err, fault.Unavailable):
		return err
	case err != nil: // the lease is no longer valid
		u.work, u.listedAt = nil, time.Time{}
		return fmt.Errorf("plan %s, term %d: %w", w.id, w.term, err)
	case o.GetLease() == nil:
		u.work, u.listedAt = nil, time.Time{}
		delete(u.reportedHashes, w.subject) // the subject has changed
		u.reportedGeneration = 0
	}
	w.last, w.renewed = &r, time.Now()
	if r.Event == executor.StepVerified {
		w.step = r.Step + 1
	}
	return nil
}

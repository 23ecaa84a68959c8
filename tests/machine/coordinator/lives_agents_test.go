package coordinator_test

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// once calls the leader a single time, so that the request takes effect at most once. It asks a random member which member is the leader,
// because the previous leader may hang. It also returns the time when the request was sent, which is negative if nothing was sent.
func once[T any](
	ctx context.Context, s *someone, f func(context.Context, v1.CoordinatorClient) (T, error),
) (response T, call int64, err error) {
	status, err := callAt(ctx, s, s.member(), aLook, func(ctx context.Context, api v1.CoordinatorClient) (*v1.Status, error) {
		return api.GetStatus(ctx, &v1.GetStatusRequest{})
	})
	leader := status.GetLeader().GetAddress()
	if err != nil || leader == "" {
		return response, -1, err
	}
	call = s.now()
	response, err = callAt(ctx, s, leader, patience, f)
	return response, call, err
}

// leaseOfALife is a lease duration that outlasts the test, so that lease expiry never affects the outcome.
const leaseOfALife = 10 * time.Minute

// take requests the lease on a plan from the coordinators. It returns the term and the step to resume at; term 0 means that no lease was
// granted.
func (s *someone) take(ctx context.Context, n int) (term uint64, step int) {
	w, call, err := once(ctx, s, func(ctx context.Context, api v1.CoordinatorClient) (*v1.Work, error) {
		return api.TakeWork(ctx, &v1.TakeWorkRequest{Plan: string(s.plans[n]), For: durationpb.New(leaseOfALife)})
	})
	if call < 0 {
		return 0, 0
	}
	var now executor.Status
	if err == nil {
		now, err = reached(w)
	}
	o := outcome{term: w.GetLease().GetTerm(), saw: sight{step: now.Step, run: now.Phase, done: int64(now.Progress.Done)}}
	s.note(act{who: s.name, verb: takes, plan: s.plans[n]}, call, o, err)
	if err != nil {
		return 0, 0
	}
	return o.term, now.Step
}

// reached returns the progress of a plan whose lease the agent has just taken.
func reached(w *v1.Work) (executor.Status, error) {
	p, err := plan.Parse(w.GetPlan())
	if err != nil {
		return executor.Status{}, err
	}
	var records []executor.Record
	err = json.Unmarshal(w.GetRecords(), &records)
	return executor.StatusOf(p, records), err
}

// work acts as an agent until ctx is done.
func (s *someone) work(ctx context.Context) {
	for s.wait(ctx, 400) {
		n := s.pick(s.r)
		if term, step := s.take(context.WithoutCancel(ctx), n); term > 0 {
			s.carryOut(ctx, n, act{who: s.name, verb: reports, plan: s.plans[n], term: term, step: step})
		}
	}
}

// carryOut runs the rest of a plan while it holds the lease. Occasionally it stops the plan, loses its state, or resends an earlier report.
func (s *someone) carryOut(ctx context.Context, n int, a act) {
	said := []act{}
	for ; a.step < stepsOfALife && ctx.Err() == nil; a.step++ {
		for i, event := range []executor.Event{executor.StepBegun, executor.StepProgress, executor.StepProgress, executor.StepVerified} {
			a.event, a.done = event, int64(1+i)
			switch s.r.IntN(40) {
			case 0:
				a.event = executor.Stopped
			case 1:
				return
			}
			if goes := s.tell(context.WithoutCancel(ctx), n, a); !goes || a.event == executor.Stopped {
				return
			}
			said = append(said, a)
			if s.r.IntN(8) == 0 && !s.tell(context.WithoutCancel(ctx), n, said[s.r.IntN(len(said))]) {
				return
			}
		}
	}
}

// tell sends a report and, like an agent, retries if there is no response. It reports whether the agent still holds the lease.
func (s *someone) tell(ctx context.Context, n int, a act) bool {
	data, err := json.Marshal(recordOf(a))
	for err == nil {
		orders, call, failed := once(ctx, s, func(ctx context.Context, api v1.CoordinatorClient) (*v1.Orders, error) {
			return api.ReportStep(ctx, &v1.ReportStepRequest{Plan: string(a.plan), Term: a.term, Record: data, For: durationpb.New(leaseOfALife)})
		})
		o := outcome{unanswered: true}
		if call >= 0 {
			o = s.note(a, call, outcome{
				term: orders.GetLease().GetTerm(), phase: plan.Phase(orders.GetPhase()), rest: orders.GetRest() != "",
			}, failed)
		}
		s.seen(n, o.phase)
		if !o.unanswered && s.r.IntN(16) > 0 { // otherwise simulate a lost response
			return o.refused == nil && o.term != 0
		}
		if s.r.IntN(3) == 0 {
			return false // simulate the agent's death
		}
	}
	return false
}

// recordOf returns the record for a report.
func recordOf(a act) executor.Record {
	r := executor.Record{Step: a.step, Event: a.event}
	switch a.event {
	case executor.StepProgress:
		r.Progress = &executor.Progress{Done: storage.Bytes(a.done), Total: 100}
	case executor.Stopped:
		r.Error = "it does not work"
	}
	return r
}

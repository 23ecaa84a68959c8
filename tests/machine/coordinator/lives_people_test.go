package coordinator_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

// ask sends a user's request. An idempotency key makes the request take effect only once, however often it is sent. The response shows the
// plan's state from a moment after the request took effect.
func (s *someone) ask(ctx context.Context, v verb, n int) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	s.calls++
	a, key, call := act{who: s.name, verb: v, plan: s.plans[n]}, fmt.Sprint("call ", s.calls), s.now()
	m, err := coordinatorapi.Call(ctx, s.client,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Plan, error) {
			if v == proposes {
				return api.ProposePlan(ctx, &v1.ProposePlanRequest{Plan: s.data[n], Node: s.node, Key: key}, o...)
			}
			return api.ChangePlan(ctx, &v1.ChangePlanRequest{Id: string(a.plan), Verb: verbs[v], Token: string(a.plan), Key: key}, o...)
		})
	s.note(a, call, outcome{}, err)
	if err == nil {
		s.saw(n, call, m)
	}
}

var verbs = map[verb]v1.ChangePlanRequest_Verb{
	approves: v1.ChangePlanRequest_VERB_APPROVE, pauses: v1.ChangePlanRequest_VERB_PAUSE,
	resumes: v1.ChangePlanRequest_VERB_RESUME, cancels: v1.ChangePlanRequest_VERB_CANCEL,
}

// read reads a plan through a member. A leader that has been deposed but does not know it yet must not respond. A read without a response
// is not recorded.
func (s *someone) read(ctx context.Context, n int, member string) {
	call := s.now()
	m, err := callAt(ctx, s, member, aLook, func(ctx context.Context, api v1.CoordinatorClient) (*v1.Plan, error) {
		return api.GetPlan(ctx, &v1.GetPlanRequest{Id: string(s.plans[n])})
	})
	switch {
	case errors.Is(err, fault.NotFound):
		s.note(act{who: s.name, verb: reads, plan: s.plans[n]}, call, outcome{}, nil)
	case err == nil:
		s.saw(n, call, m)
	}
}

func (s *someone) saw(n int, call int64, m *v1.Plan) {
	var status executor.Status
	if err := json.Unmarshal(m.GetStatus(), &status); err != nil {
		status.Error = err.Error()
	}
	saw := sight{
		plan.Phase(m.GetPhase()), m.GetProposedBy(), m.GetApprovedBy(), m.GetPausedBy(), m.GetCancelling(), status.Step, status.Phase,
		int64(status.Progress.Done),
	}
	s.note(act{who: s.name, verb: reads, plan: s.plans[n]}, call, outcome{saw: saw}, nil)
	s.seen(n, saw.phase)
}

// decide acts as a user until ctx is done. Most of its requests advance the plans.
func (s *someone) decide(ctx context.Context) {
	all := []verb{proposes, proposes, approves, approves, approves, resumes, resumes, resumes, pauses, cancels}
	for s.wait(ctx, 40) {
		n := s.pick(s.r)
		if i := s.r.IntN(2 * len(all)); i < len(all) {
			s.ask(context.WithoutCancel(ctx), all[i], n)
		} else {
			s.read(context.WithoutCancel(ctx), n, s.member())
		}
	}
}

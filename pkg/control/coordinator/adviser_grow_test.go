package coordinator

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
)

func growPlan(t *testing.T) plan.Plan {
	t.Helper()
	p := propose(t, "copies", `{"a":1}`, 1)
	p.Steps[0].Kind = pools.KindGrow
	p, err := p.Seal(1)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestTheAdviserProposesNothingWhileNewOSDsAllowMoreCopies(t *testing.T) {
	log, state := newMemory(), json.RawMessage(`{"a":1}`)
	a := &Adviser{Log: log, Logger: slog.New(slog.DiscardHandler)}
	a.Pools = func(context.Context, func(string) []byte) (plan.Plan, json.RawMessage, error) {
		return growPlan(t), state, nil
	}
	a.Balance = func(context.Context, int, bool) (plan.Plan, json.RawMessage, error) {
		return propose(t, "placement", string(state), 1), state, nil
	}
	if err := a.advise(t.Context()); err != nil || len(log.state.Plans) > 0 {
		t.Errorf("%d plans were proposed: %v", len(log.state.Plans), err)
	}
}

func TestADegradedClusterPausesNoPlanThatStartsToUseNewOSDs(t *testing.T) {
	m, p := newMemory(), growPlan(t)
	other := approved(t, m, "placement", 1)
	m.do(t, &fsm.SetSubject{Subject: p.Subject, State: []byte(`{"a":1}`)})
	m.do(t, &fsm.Propose{Plan: p})
	m.do(t, &fsm.Approve{Plan: p.ID, Token: p.Token()})
	w := &Worker{Log: m, Trouble: func(context.Context) (string, error) { return "7 objects are degraded", nil }}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := w.guard(ctx); err != nil {
		t.Fatal(err)
	}
	if _, by := m.phase(p.ID); by != "" {
		t.Errorf("the plan for the new OSDs was paused by %s", by)
	}
	if _, by := m.phase(other.ID); by != fsm.Coordinator {
		t.Errorf("the other plan was paused by %q", by)
	}
}

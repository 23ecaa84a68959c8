package coordinator

import (
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

func TestTheAdviserProposesOnceForEachStateAndApprovesNothing(t *testing.T) {
	log, state, needed, checks := newMemory(), 1, true, 0
	a := &Adviser{Log: log, Logger: slog.New(slog.DiscardHandler)}
	a.Pools = func(context.Context, func(string) []byte) (plan.Plan, json.RawMessage, error) {
		return plan.Plan{Subject: "pools"}, nil, nil
	}
	a.Balance = func(context.Context, int, bool) (p plan.Plan, data json.RawMessage, err error) {
		checks++ // clients are writing, so each plan has a different size and ID
		p = plan.Plan{Subject: "placement", What: "balance", State: json.RawMessage(`0`)}
		if p.Parent, err = plan.Hash(state); err != nil || !needed {
			return p, nil, err
		}
		p.Steps = []plan.Step{{Kind: "wave", Executor: fsm.Coordinator, Sync: storage.Bytes(checks), Args: json.RawMessage(`{}`)}}
		if data, err = json.Marshal(state); err != nil {
			return p, nil, err
		}
		p, err = p.Seal(1)
		return p, data, err
	}
	expect := func(when string, want ...plan.Phase) (waiting plan.ID) {
		t.Helper()
		if err := a.advise(t.Context()); err != nil {
			t.Fatal(err)
		}
		var phases []plan.Phase
		for id, e := range log.state.Plans {
			phases = append(phases, e.Phase)
			if e.Phase == plan.Proposed {
				waiting = id
			}
		}
		slices.Sort(phases)
		if !slices.Equal(phases, want) {
			t.Fatalf("%s: the plans are %v, want %v", when, phases, want)
		}
		return waiting
	}
	expect("at first", plan.Proposed)
	id := expect("a while later", plan.Proposed)
	response, err := log.Apply(t.Context(), fsm.NewCommand("admin", "", time.Now(), &fsm.Cancel{Plan: id}))
	if err != nil || response.Err() != nil {
		t.Fatal(err, response.Err())
	}
	expect("after a user has cancelled it", plan.Cancelled)
	state++
	expect("after the cluster has changed", plan.Cancelled, plan.Proposed)
	checks += 2 << 30
	id = expect("after much data was written", plan.Cancelled, plan.Cancelled, plan.Proposed)
	if bytes := log.state.Plans[id].Plan.Sync; bytes < 2*storage.GiB {
		t.Errorf("the waiting plan claims to move %s", bytes)
	}
	state, needed = state+1, false
	expect("after the cluster was balanced", plan.Cancelled, plan.Cancelled, plan.Cancelled)
}

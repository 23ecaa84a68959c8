package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
)

// Adviser proposes plans that increase the space available to pools. It runs on the leader. It approves only the balancing that was part of
// an approved plan for a new OSD. A policy may approve the others, like any plan.
//
// Each of its functions returns a plan and the state that the plan was computed from. If there is nothing to propose, the plan has no
// steps, but its Subject and Parent are set.
type Adviser struct {
	Log Log
	// Pools proposes more PGs for pools, and uses the callback to look up a policy's spec by name. Balance proposes PG moves.
	Pools   func(ctx context.Context, policies func(name string) []byte) (plan.Plan, json.RawMessage, error)
	Balance func(ctx context.Context, backfills int, hasNewOSD bool) (plan.Plan, json.RawMessage, error)
	Logger  *slog.Logger
}

const (
	// minAdviseInterval is the shortest pause between two checks. In a large cluster, the pause is the check's duration multiplied by
	// advisePauseFactor.
	minAdviseInterval = 30 * time.Second
	advisePauseFactor = 50
	// maxAdviseDuration limits both the duration of a check and the pause after it.
	maxAdviseDuration = 10 * time.Minute
)

// Run checks the cluster until ctx is done.
func (a *Adviser) Run(ctx context.Context) {
	for pause := minAdviseInterval; ; {
		if !wait.For(ctx, pause) {
			return
		}
		start := time.Now()
		if _, leads := a.Log.Leads(); leads {
			if err := a.advise(ctx); err != nil && ctx.Err() == nil {
				a.Logger.Debug("cannot check whether any plan should be proposed", logging.KeyError, err)
			}
		}
		pause = min(max(minAdviseInterval, advisePauseFactor*time.Since(start)), maxAdviseDuration)
	}
}

// advise runs one check for plans to propose, unless a plan is changing the cluster.
func (a *Adviser) advise(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxAdviseDuration)
	defer cancel()
	busy, specs, backfills := false, map[string][]byte{}, defaultBackfills
	var hasNewOSD bool
	a.Log.View(func(s *fsm.State) {
		hasNewOSD = owesBalancing(s)
		for _, e := range s.Plans {
			busy = busy || e.Held() && e.Worker() == fsm.Coordinator
		}
		for name, p := range s.Policies {
			specs[name] = slices.Clone(p.Spec)
		}
		if s.Throttle.Backfills > 0 {
			backfills = s.Throttle.Backfills
		}
	})
	if busy {
		return nil
	}
	p, state, first := a.Pools(ctx, func(name string) []byte { return specs[name] })
	// If new OSDs allow more copies, the status proposes `holdfast pool raise`. That comes first, and moves data to the new OSDs anyway.
	grows := pools.Grows(p)
	if grows {
		p.Steps = nil
	}
	if first == nil {
		first = a.propose(ctx, p, state, false)
	}
	p, state, err := a.Balance(ctx, backfills, hasNewOSD)
	if grows {
		p.Steps = nil
	}
	if err == nil {
		err = a.propose(ctx, p, state, hasNewOSD && !slices.ContainsFunc(p.Steps, changesWeights))
	}
	return errors.Join(first, err)
}

func changesWeights(s plan.Step) bool { return s.Kind == rebalance.KindReshape }

// consentLife limits how long after a new OSD data may start to move without a question.
const consentLife = time.Hour

// owesBalancing reports whether a plan that includes balancing has completed, and no plan for the placement has been approved since.
func owesBalancing(s *fsm.State) bool {
	var promised, kept time.Time
	for _, e := range s.Plans {
		if e.Phase == plan.Completed && osd.IncludesBalancing(e.Plan) && e.Ended.After(promised) {
			promised = e.Ended
		}
		if e.Subject() == rebalance.Subject && e.Approval != nil && e.Approval.At.After(kept) {
			kept = e.Approval.At
		}
	}
	return promised.After(kept) && time.Since(promised) < consentLife
}

// propose submits the plan, and withdraws the adviser's proposals that were computed from an older state of the subject. It submits nothing
// if a plan for the current state is already waiting, or if a user has cancelled the adviser's plan for that state.
func (a *Adviser) propose(ctx context.Context, p plan.Plan, state json.RawMessage, isApproved bool) error {
	var commands []fsm.Body
	var approval *fsm.Approve
	wanted, refused, replaces := len(p.Steps) > 0, false, false
	a.Log.View(func(s *fsm.State) {
		for id, e := range s.Plans {
			own, same := e.By == fsm.Adviser, e.Plan.Parent == p.Parent
			switch {
			case e.Subject() != p.Subject:
			case own && e.Phase == plan.Proposed && (!same || underestimatesData(e.Plan, p)):
				commands = append(commands, &fsm.Cancel{Plan: id, Own: true})
				replaces = replaces || same
			case same && !e.Over():
				wanted = false
				if own && e.Phase == plan.Proposed {
					approval = &fsm.Approve{Plan: id, Token: e.Plan.Token()}
				}
			case same && own && e.Phase != plan.Completed:
				refused = true
			}
		}
		wanted = wanted && (replaces || !refused)
	})
	if wanted {
		commands = append(commands, &fsm.SetSubject{Subject: p.Subject, State: state}, &fsm.Propose{Plan: p})
		approval = &fsm.Approve{Plan: p.ID, Token: p.Token()}
	}
	if isApproved && approval != nil {
		commands = append(commands, approval)
	}
	if err := applyAs(ctx, a.Log, fsm.Adviser, commands...); err != nil {
		return err
	}
	if wanted {
		a.Logger.Info("plan proposed", logging.KeyPlan, p.ID, "what", p.What)
	}
	return nil
}

// underestimatesData reports whether a waiting plan would now move more data than it estimated. Comparing the subject's state cannot detect
// this, because that state does not include data sizes.
func underestimatesData(waiting, now plan.Plan) bool { return now.Sync > 2*waiting.Sync+storage.GiB }

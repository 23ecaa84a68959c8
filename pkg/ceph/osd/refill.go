package osd

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

// refillStep ends a replacement. A user who sees the plan completed may pull the next disk, so it must not end while copies are missing.
func (n creation) refillStep(id int) Step {
	return Step{
		Kind: kindRefill, What: "wait until all data has its copies again", verify: noop,
		check: func(context.Context) (State, error) { return Begun, nil },
		do:    func(ctx context.Context) error { return n.awaitCopies(ctx, id) },
	}
}

// awaitCopies waits as long as data is being copied. If copies stay missing for another reason, it fails early: the agent runs one plan at
// a time, and the next one may replace a second dead disk.
func (n creation) awaitCopies(ctx context.Context, id int) error {
	var pgs commands.PGSummary
	var isKnown bool
	all := func(is func(pgstate.State) bool) condition {
		return n.continuously(func(context.Context) (bool, error) { return isKnown && pgs.Count(is) == pgs.PGs, nil })
	}
	complete, idle, moved := all(pgstate.State.Complete), all(pgstate.State.Idle), time.Now()
	return wait.Until(ctx, pollInterval, func() (_ bool, err error) {
		if pgs, isKnown, err = commands.CurrentPGs(ctx, n.Cluster); err != nil && !isTemporary(err) {
			return false, err
		}
		n.report(executor.Progress{OnlyWaits: true})
		isComplete, _ := complete(ctx) // neither condition fails
		isIdle, _ := idle(ctx)
		if pgs.RecoveringObjects+pgs.RecoveringBytes > 0 {
			moved = time.Now()
		}
		missing := pgs.PGs - pgs.Count(pgstate.State.Complete)
		switch {
		case isComplete:
			return true, nil
		case !isKnown && time.Since(moved) > n.timeout():
			return false, fault.New(fault.Unavailable, "%s runs, but Ceph does not report whether all data has its copies: "+
				"see `holdfast status`, then resume this plan", name(id))
		case missing > 0 && (isIdle || time.Since(moved) > n.timeout()):
			return false, fault.New(fault.Precondition, "%s runs, but copies are still missing in %s, and Ceph is not restoring them: "+
				"follow `holdfast status`, then resume this plan", name(id), plural.Count(missing, "PG"))
		}
		return false, nil
	})
}

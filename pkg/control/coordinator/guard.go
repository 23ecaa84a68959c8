package coordinator

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
)

// guard pauses the coordinator's plans while the cluster is unhealthy or the plans are stuck. Afterwards, it resumes the plans that it
// paused.
func (w *Worker) guard(ctx context.Context) error {
	pauses, kinds := map[plan.ID]*fsm.Pause{}, map[plan.ID]guardKind{}
	w.Log.View(func(s *fsm.State) {
		for id, e := range s.Plans {
			if e.Held() && e.Worker() == fsm.Coordinator && e.Phase != plan.Stopped && e.Phase != plan.Cancelled &&
				(e.Pause == nil || e.Pause.By == fsm.Coordinator) {
				pauses[id], kinds[id] = e.Pause, guardKindOf(e)
			}
		}
	})
	checks := map[guardKind]func(context.Context) (string, error){guarded: w.Trouble, guardedPool: w.PoolTrouble}
	problems := map[guardKind]string{}
	for _, id := range slices.Sorted(maps.Keys(pauses)) {
		kind := kinds[id]
		if check := checks[kind]; check != nil {
			delete(checks, kind)
			var err error
			if problems[kind], err = check(ctx); err != nil {
				problems[kind] = "cannot read the cluster's health: " + err.Error()
			}
		}
		if b := guardCommand(id, pauses[id], w.lastCheck(id).why, problems[kind]); b != nil {
			if _, err := w.apply(ctx, b); err != nil {
				return err
			}
		}
	}
	return nil
}

// guardKind selects the health problems that pause a plan.
type guardKind int

const (
	unguarded guardKind = iota
	guarded
	guardedPool
)

// guardKindOf exempts the plans that may be the remedy for missing copies and full OSDs: those that start to use new OSDs, and those for a
// pool's spec on Kubernetes. The waves of an expansion and the drain of a machine check the health themselves.
func guardKindOf(e *fsm.Entry) guardKind {
	switch {
	case pools.Grows(e.Plan), expansion.Includes(e.Plan), isStage(e), hardware.DrainsHost(e.Plan):
		return unguarded
	case !pools.Changes(e.Plan):
		return guarded
	case strings.HasPrefix(e.By, string(pki.Operator)+"/"):
		return unguarded
	default:
		return guardedPool
	}
}

// guardCommand returns the command that pauses or resumes a plan, or nil if none is needed. It does not update an existing pause just
// because the problem's description has changed. The description contains object counts, which change constantly.
func guardCommand(id plan.ID, pause *fsm.Pause, stuck, problem string) fsm.Body {
	switch {
	case stuck != "" && (pause == nil || pause.Why != stuck):
		return &fsm.PausePlan{Plan: id, Why: stuck}
	case stuck == "" && problem != "" && pause == nil:
		return &fsm.PausePlan{Plan: id, Why: problem}
	case stuck == "" && problem == "" && pause != nil:
		return &fsm.Resume{Plan: id, PausedBy: fsm.Coordinator}
	default:
		return nil
	}
}

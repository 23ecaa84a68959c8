package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// AwaitsConsent is the reason of a Wait if only the user can finalize an upgrade.
const AwaitsConsent = "that cannot be undone, so it needs your consent"

// conclude returns the step that follows the last restart.
func (r Rollout) conclude(ctx context.Context) (Step, error) {
	if step, waits := awaitHealth(r.All, r.State); waits {
		return step, nil
	}
	if isReduced, err := r.hasReducedRanks(ctx); isReduced || err != nil {
		return Step{Kind: RestoreRanks, Reason: "the file systems get their active metadata servers back"}, err
	}
	if err := checkVolumesModule(ctx, r.Ceph); err != nil {
		return Step{}, err
	}
	left, err := admin.PreviewUpgrade(ctx, r.Ceph, r.Target)
	if err != nil || !left.Finalizes {
		return Step{Kind: Done}, err
	}
	if r.NeedsConsent {
		return Step{Kind: Wait, Reason: AwaitsConsent}, nil
	}
	running, err := r.running(ctx)
	if err != nil {
		return Step{}, err
	}
	if running.Release() == r.Target.Major { // daemons of an older version of that release may allow the first half
		possible, err := admin.PreviewUpgrade(ctx, r.Ceph, running.Oldest())
		if err != nil || possible.Finalizes {
			return Step{Kind: Finalize, Reason: "the upgrade to Ceph " + r.Target.String() + " is being finalized"}, err
		}
	}
	return Step{Kind: Wait, Reason: fmt.Sprintf("the daemons run Ceph %s, and not all of them %s: see `ceph versions`", running, r.Target)},
		nil
}

// IsUnfinished reports whether an upgrade to the target has left changes to Ceph to be made after the restarts.
func (r Rollout) IsUnfinished(ctx context.Context) (bool, error) {
	if isReduced, err := r.hasReducedRanks(ctx); isReduced || err != nil {
		return isReduced, err
	}
	left, err := admin.PreviewUpgrade(ctx, r.Ceph, r.Target)
	return left.Finalizes, err
}

// Obstacle returns what the rollout would have to wait for, assuming that each pending daemon works after its restart.
func (r Rollout) Obstacle() (step Step, waits bool) {
	after := slices.Clone(r.All)
	for i, d := range r.All {
		if slices.Contains(r.Pending, d) && !slices.ContainsFunc(r.All, d.LacksStandby) {
			after[i].Ready = true
		}
	}
	return awaitHealth(after, r.State)
}

// awaitHealth returns a Wait unless the cluster is healthy enough to finalize an upgrade, which cannot be undone.
func awaitHealth(all []decide.Daemon, state decide.State) (step Step, waits bool) {
	step = Step{Kind: Wait, Reason: decide.WhyNotRestart(decide.Daemon{}, "", all, state)}
	if i := slices.IndexFunc(all, func(d decide.Daemon) bool { return !d.Ready }); i >= 0 && step.Reason == "" {
		step.Failed, step.Reason = all[i], all[i].Name+" is not working"
	}
	return step, step.Reason != ""
}

func (r Rollout) running(ctx context.Context) (admin.Versions, error) {
	running, err := admin.RunningVersions(ctx, r.Ceph)
	if err != nil || r.Kinds == nil {
		return running, err
	}
	return running.Only(r.Kinds...), nil
}

// finalize raises the required release and the key type.
func (r Rollout) finalize(ctx context.Context) (note string, err error) {
	running, err := r.running(ctx)
	if err != nil {
		return "", err
	}
	m, err := commands.OSDDump(ctx, r.Ceph)
	if err != nil {
		return "", err
	}
	previous, err := admin.FinishUpgrade(ctx, r.Ceph, running, m.OSDs, r.Target.KeyType())
	if previous != 0 {
		note = fmt.Sprintf("the cluster now runs Ceph %s instead of %d: the upgrade cannot be undone", running, previous)
	}
	return note, err
}

// ErrNoVolumesModule means that an upgrade stops because the active manager cannot work on CephFS volumes.
var ErrNoVolumesModule = errors.New("the manager cannot run its module for CephFS volumes")

func checkVolumesModule(ctx context.Context, c commands.Conn) error {
	modules, err := commands.MgrModules(ctx, c)
	if err != nil {
		return fmt.Errorf("list the manager's modules: %w", err)
	}
	reason := "it is not installed"
	if i := slices.IndexFunc(modules.Available, func(m commands.Module) bool { return m.Name == "volumes" }); i >= 0 {
		reason = modules.Available[i].Error
		if modules.Available[i].CanRun {
			return nil
		}
	}
	return fault.New(fault.Precondition, "%w: %s", ErrNoVolumesModule, reason)
}

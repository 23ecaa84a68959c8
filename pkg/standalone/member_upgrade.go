package standalone

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/roster"
)

// outdatedImage stands for the program of a daemon that was started before the installed Ceph, or whose key has an outdated type.
const outdatedImage = "outdated"

// upgrade restarts the next outdated daemons. If the new release has a new type of keys, a second round of restarts renews them.
func (s *Supervisor) upgrade(ctx context.Context, request machineapi.UpgradeRequest) (step machineapi.UpgradeStep, err error) {
	installed, err := s.commonCeph(ctx)
	if err != nil {
		return step, err
	}
	step.Ceph = installed.String()
	seen, err := s.observeForUpgrade(ctx, step.Ceph)
	if err != nil {
		step.Waits = "the monitors do not respond: " + err.Error()
		return step, nil //nolint:nilerr // a restarted monitor causes an election
	}
	pending := inRestartOrder(seen.daemons, func(d fleet.Daemon) bool { return d.Image == outdatedImage })
	step.Pending, step.Skipped = describeDaemons(pending), describeDaemons(seen.deadOSDs)
	c, err := s.connect(ctx)
	if err != nil {
		return step, err
	}
	if request.DryRun {
		return previewUpgrade(ctx, c, step, installed, seen)
	}
	if len(pending) == 0 {
		return s.concludeUpgrade(ctx, c, step, installed, seen)
	}
	next, waits := reconcile.NextRestart(pending, seen.daemons, step.Ceph, seen.state)
	if waits != "" {
		step.Waits = waits
		if i := slices.IndexFunc(seen.daemons, next[0].LacksStandby); i >= 0 {
			step.Waits = adviceForDaemon(seen.daemons[i])
		}
		return step, nil
	}
	if next[0].Kind == fleet.OSD {
		if err := checkVolumesModule(ctx, c); err != nil {
			return step, err
		}
		if err := cluster.AdmitRelease(ctx, c, installed.Major); err != nil {
			return step, err
		}
	}
	step.Restarted, err = s.restartForUpgrade(ctx, c, next, request.Pause)
	return step, err
}

// concludeUpgrade finalizes an upgrade whose daemons have restarted. It is done only if Ceph confirms that, and no key is outdated.
func (s *Supervisor) concludeUpgrade(
	ctx context.Context, c cephadmin.Conn, step machineapi.UpgradeStep, installed daemon.Version, seen upgradeView,
) (machineapi.UpgradeStep, error) {
	if step.Waits = whyNotFinish(seen.daemons, seen.state); step.Waits != "" {
		return step, nil
	}
	if err := s.finishRollingUpgrade(ctx, c); err != nil {
		return step, err
	}
	left, err := cluster.PreviewUpgrade(ctx, c, installed)
	if err != nil {
		return step, err
	}
	if left.Finalizes {
		step.Waits = "not all monitors and OSDs run Ceph " + step.Ceph + ": see `holdfast ceph -- versions`"
		return step, nil
	}
	renew, err := hasOutdatedKey(ctx, c, seen.daemons)
	step.Done = err == nil && !renew
	return step, err
}

// previewUpgrade adds the steps that follow the pending restarts.
func previewUpgrade(
	ctx context.Context, c cephadmin.Conn, step machineapi.UpgradeStep, installed daemon.Version, seen upgradeView,
) (machineapi.UpgradeStep, error) {
	asking, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	preview, err := cluster.PreviewUpgrade(asking, c, installed)
	if err != nil {
		return step, err
	}
	step.Finalizes, step.Obstacle = preview.Finalizes, upgradeObstacle(seen.daemons, seen.state)
	getsKey := func(d fleet.Daemon) bool { return needsNewKey(refOf(d), preview.OldKeys) }
	step.NewKeys = describeDaemons(inRestartOrder(seen.daemons, getsKey))
	if step.Obstacle == "" {
		restarts := inRestartOrder(seen.daemons, func(d fleet.Daemon) bool { return d.Image == outdatedImage || getsKey(d) })
		if need := whyRestartsPause(ctx, c, restarts); need.Refused {
			step.Pause = need.Reason
		} else {
			step.Obstacle = need.Reason
		}
	}
	step.Done = len(step.Pending) == 0 && !step.Finalizes && step.Obstacle == ""
	return step, nil
}

// inRestartOrder returns the chosen daemons in the order of their restarts. One that does not work comes before the others of its kind,
// which wait for it.
func inRestartOrder(all []fleet.Daemon, chosen func(fleet.Daemon) bool) []fleet.Daemon {
	var list []fleet.Daemon
	for _, ready := range []bool{false, true} {
		for _, d := range all {
			if d.Ready == ready && chosen(d) {
				list = append(list, d)
			}
		}
	}
	slices.SortStableFunc(list, func(a, b fleet.Daemon) int { return fleet.Order(a.Kind, b.Kind) })
	return list
}

// describeDaemons returns "NAME on MACHINE" for each daemon. The result is never nil, so it is a list in JSON.
func describeDaemons(daemons []fleet.Daemon) []string {
	names := []string{}
	for _, d := range daemons {
		names = append(names, d.Name+" on "+d.Host)
	}
	return names
}

func hasOutdatedKey(ctx context.Context, c cephadmin.Conn, daemons []fleet.Daemon) (bool, error) {
	keys, _, err := cluster.OutdatedKeys(ctx, c)
	return slices.ContainsFunc(daemons, func(d fleet.Daemon) bool { return needsNewKey(refOf(d), keys) }), err
}

// whyNotFinish returns "" if the cluster is healthy enough to finish an upgrade.
func whyNotFinish(all []fleet.Daemon, state fleet.State) string {
	reason := fleet.WhyNotRestart(fleet.Daemon{}, "", all, state)
	if i := slices.IndexFunc(all, func(d fleet.Daemon) bool { return !d.Ready }); i >= 0 && reason == "" {
		return adviceForDaemon(all[i])
	}
	return reason
}

// upgradeObstacle returns why an upgrade would wait, or "". It assumes that an outdated daemon works after its restart.
func upgradeObstacle(all []fleet.Daemon, state fleet.State) string {
	after := slices.Clone(all)
	for i, d := range all {
		if d.Image == outdatedImage && !slices.ContainsFunc(all, d.LacksStandby) {
			after[i].Ready = true
		}
	}
	return whyNotFinish(after, state)
}

// adviceForDaemon proposes a restart of the machine's daemons, which also fetches a key that was renewed but not stored.
func adviceForDaemon(d fleet.Daemon) string {
	return fmt.Sprintf("%s is not working. If it does not return, check `holdfast status` on %s, "+
		"and run `holdfast down` and `holdfast up` there", d.Name, d.Host)
}

// finishRollingUpgrade does what the start of a single machine does after an upgrade. It cannot be undone.
func (s *Supervisor) finishRollingUpgrade(ctx context.Context, c cephadmin.Conn) error {
	if err := checkVolumesModule(ctx, c); err != nil {
		return err
	}
	if _, err := s.finishUpgrade(ctx); err != nil {
		return err
	}
	return cluster.EnsureSerialClones(ctx, c)
}

// finishUpgradeOnce finishes an upgrade when all machines run one version, even if reboots have restarted the daemons.
func (p *pass) finishUpgradeOnce(ctx context.Context) error {
	own := p.programs(ctx, false).Ceph
	if own == p.member.leader.finishedCeph {
		return nil
	}
	behind := slices.ContainsFunc(p.roster().Members(), func(m roster.Machine) bool {
		state := p.stateOf(ctx, m)
		return !state.up() || m.InMaintenance() || state.report.Ceph != own || len(state.report.Outdated) > 0
	})
	if behind || !p.isUp() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if seen, _, _ := p.watch.snapshot(); whyNotFinish(p.allDaemons(ctx, p.ceph, seen, own), seen.State()) != "" {
		return nil
	}
	if running, err := cluster.RunningVersions(ctx, p.ceph); err != nil || running.Only("mon", "osd").String() != own {
		return err
	}
	if err := p.finishRollingUpgrade(ctx, p.ceph); err != nil {
		return fmt.Errorf("enable the features of Ceph %s: %w", own, err)
	}
	p.member.leader.finishedCeph = own
	return nil
}

// checkVolumesModule returns an error if the active manager cannot work on CephFS volumes.
func checkVolumesModule(ctx context.Context, c cephadmin.Conn) error {
	modules, err := cephadmin.MgrModules(ctx, c)
	if err != nil {
		return fmt.Errorf("list the manager's modules: %w", err)
	}
	reason := "it is not installed"
	if i := slices.IndexFunc(modules.Available, func(m cephadmin.Module) bool { return m.Name == "volumes" }); i >= 0 {
		if reason = modules.Available[i].Error; modules.Available[i].CanRun {
			return nil
		}
	}
	return fault.New(fault.Precondition, "the manager cannot run its module for CephFS volumes: %s. On each machine with a manager in turn, "+
		"check Ceph's packages, and run `holdfast down` and `holdfast up`. Then run `holdfast upgrade`", reason)
}

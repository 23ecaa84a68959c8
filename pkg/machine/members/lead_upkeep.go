package members

import (
	"context"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
)

//holdfast:checks members

// repair does the recurring repairs. The pass is their rollout.UpkeepRuntime.
func (p *pass) repair(ctx context.Context) error {
	seen, failed := p.cluster.Observe(ctx, false)
	if failed != nil || seen.At.IsZero() {
		return nil //nolint:nilerr // the status reports a failed poll
	}
	installed := p.installedCeph(ctx)
	if p.isUpgrading(ctx) {
		p.Upkeep.RecheckUpgrade()
	}
	return p.Upkeep.Run(ctx, rollout.Round{Ceph: p.ceph, Seen: seen, Runtime: p, Target: installed})
}

// UpgradeChecks reports on the leader that all daemons run a new version, and that `holdfast upgrade` has not finalized it.
func (s *Member) UpgradeChecks() []health.Check {
	if !s.Leads() || s.Upkeep.WhyUnfinished() != rollout.AwaitsConsent {
		return nil
	}
	return []health.Check{{
		Code: string(codes.UpgradePending), Severity: health.Warn, Action: datadir.Command(s.Dir, "upgrade"),
		Message: "all daemons run the installed Ceph, but the upgrade is not finalized: " + rollout.AwaitsConsent,
	}}
}

// installedCeph returns the version that this machine reports to the others.
func (p *pass) installedCeph(ctx context.Context) config.Version {
	version, _ := config.ParseVersion("ceph version " + p.machine.Describe(ctx, false).Ceph) // the text is that of Version.String
	return version
}

// isUpgrading reports whether a machine has another version of Ceph than this one, or daemons that do not run the installed version.
func (p *pass) isUpgrading(ctx context.Context) bool {
	own := p.machine.Describe(ctx, false).Ceph
	return slices.ContainsFunc(p.Roster().Members(), func(m roster.Machine) bool {
		state := p.StateOf(ctx, m)
		return state.IsUp() && (state.Report.Ceph != own || len(state.Report.Outdated) > 0)
	})
}

// Rollout queries the machines, unless their last reports already show that the daemons must not be disturbed.
func (p *pass) Rollout(ctx context.Context) (r rollout.Rollout, err error) {
	if err := p.checkUndisturbed(ctx); err != nil {
		return r, err
	}
	if err := p.AskPeers(ctx, true); err != nil {
		return r, busy("%v", err)
	}
	p.machine.Describe(ctx, true) // AskPeers does not refresh this machine's list of outdated daemons
	if err := p.checkUndisturbed(ctx); err != nil {
		return r, err
	}
	r, _, err = p.memberRollout(ctx, p.installedCeph(ctx))
	r.NeedsConsent = true // reboots may have started a new version
	return r, err
}

func (p *pass) checkUndisturbed(ctx context.Context) error {
	switch absent := p.AbsentMachines(ctx); {
	case !p.isSettled || !p.isUp(ctx):
		return busy("daemons are being started or moved")
	case len(absent) > 0:
		return busy("down or stopping: %s", strings.Join(absent, ", "))
	case slices.ContainsFunc(p.Roster().Machines, roster.Machine.InMaintenance):
		return busy("a machine is in maintenance")
	case p.isUpgrading(ctx):
		return busy("an upgrade is pending")
	}
	return nil
}

// RestartMonitor has the monitor's machine restart it.
func (p *pass) RestartMonitor(ctx context.Context, monitor decide.Daemon) error {
	return p.restartOn(ctx, []decide.Daemon{monitor})
}

package standalone

import (
	"context"
	"errors"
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
	all, state, err := s.upgradeCandidates(ctx, step.Ceph)
	if err != nil {
		step.Waits = "the monitors do not respond: " + err.Error()
		return step, nil //nolint:nilerr // a restarted monitor causes an election
	}
	pending := inRestartOrder(all, func(d fleet.Daemon) bool { return d.Image == outdatedImage })
	step.Pending = describeDaemons(pending)
	c, err := s.connect(ctx)
	if err != nil {
		return step, err
	}
	if request.DryRun {
		return previewUpgrade(ctx, c, step, installed, all)
	}
	if len(pending) == 0 {
		if step.Waits = whyNotFinish(state); step.Waits != "" {
			return step, nil
		}
		if err := s.finishRollingUpgrade(ctx, c); err != nil {
			return step, err
		}
		renew, err := hasOutdatedKey(ctx, c, all)
		step.Done = err == nil && !renew
		return step, err
	}
	next, waits := reconcile.NextRestart(pending, all, step.Ceph, state)
	if step.Waits = waits; waits != "" {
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

// previewUpgrade adds the steps that follow the pending restarts.
func previewUpgrade(
	ctx context.Context, c cephadmin.Conn, step machineapi.UpgradeStep, installed daemon.Version, all []fleet.Daemon,
) (machineapi.UpgradeStep, error) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	preview, err := cluster.PreviewUpgrade(ctx, c, installed)
	if err != nil {
		return step, err
	}
	step.Finalizes = preview.Finalizes
	step.NewKeys = describeDaemons(inRestartOrder(all, func(d fleet.Daemon) bool { return needsNewKey(refOf(d), preview.OldKeys) }))
	step.Done = len(step.Pending) == 0 && !step.Finalizes
	return step, nil
}

// inRestartOrder returns the chosen daemons in the order of their restarts.
func inRestartOrder(all []fleet.Daemon, chosen func(fleet.Daemon) bool) []fleet.Daemon {
	list := slices.DeleteFunc(slices.Clone(all), func(d fleet.Daemon) bool { return !chosen(d) })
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
func whyNotFinish(state fleet.State) string {
	return fleet.WhyNotRestart(fleet.Daemon{}, "", nil, state)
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
	if seen, _, _ := p.watch.snapshot(); behind || !p.isUp() || whyNotFinish(seen.State()) != "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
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

// commonCeph returns the version of Ceph that is installed on all machines.
func (s *Supervisor) commonCeph(ctx context.Context) (installed daemon.Version, err error) {
	if err := s.askPeers(ctx, true); err != nil {
		return installed, fmt.Errorf("every machine must be up for an upgrade: %w", err)
	}
	own := s.programs(ctx, true).Ceph
	for _, m := range s.roster().Members() {
		if m.InMaintenance() {
			return installed, fault.New(fault.Busy, "%s is in maintenance: end that first", m.Name)
		}
		if other := s.stateOf(ctx, m).report.Ceph; other != own {
			return installed, fault.New(fault.Precondition,
				"%s has Ceph %s, and this machine has %s: install the same version on all machines first", m.Name, other, own)
		}
	}
	installed, err = runnableCeph(ctx, s.tools.Runner)
	if err != nil {
		return installed, err
	}
	last, err := s.lastRelease()
	return installed, errors.Join(err, checkReleaseGap(installed, last, s.dir))
}

// upgradeCandidates observes the cluster, and lists the daemons of all machines.
func (s *Supervisor) upgradeCandidates(ctx context.Context, installed string) ([]fleet.Daemon, fleet.State, error) {
	if err := s.watch.pollOnce(ctx, observeTimeout); err != nil {
		return nil, fleet.State{}, err
	}
	seen, _, _ := s.watch.snapshot()
	all := slices.DeleteFunc(s.allDaemons(ctx, seen, installed), func(d fleet.Daemon) bool { // a dead OSD cannot restart with a new key
		return d.Image != outdatedImage && slices.ContainsFunc(seen.OSDMap.OSDs, func(osd cephadmin.OSD) bool {
			return osd.Up == 0 && daemon.OSDRef(osd.ID) == refOf(d)
		})
	})
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return nil, fleet.State{}, err
	}
	keys, _, err := cluster.OutdatedKeys(ctx, c)
	for i, d := range all {
		if needsNewKey(refOf(d), keys) {
			all[i].Image = outdatedImage
		}
	}
	return all, seen.State(), err
}

// allDaemons lists the daemons of all machines.
func (s *Supervisor) allDaemons(ctx context.Context, seen observation, installed string) (all []fleet.Daemon) {
	r := s.roster()
	for _, m := range r.Members() {
		outdated := s.stateOf(ctx, m).report.Outdated
		refs := append(memberDaemons(r, m), osdsOn(seen, m.Name)...)
		if slices.Contains(outdated, gatewayRef().Name()) {
			refs = append(refs, gatewayRef())
		}
		for _, ref := range refs {
			d := fleet.Daemon{Kind: fleet.Kind(ref.Kind), Name: ref.Name(), Host: m.Name, Image: installed, Ready: true}
			if slices.Contains(outdated, d.Name) {
				d.Image = outdatedImage
			}
			all = append(all, d)
		}
	}
	return all
}

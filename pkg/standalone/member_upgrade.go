package standalone

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
)

// outdatedImage stands for the program of a daemon that was started before the installed Ceph.
const outdatedImage = "outdated"

// upgrade restarts the next daemons that run an outdated program, in the order and under the conditions of package fleet.
func (s *Supervisor) upgrade(ctx context.Context, request machineapi.UpgradeRequest) (step machineapi.UpgradeStep, err error) {
	if step.Ceph, err = s.commonCeph(ctx); err != nil {
		return step, err
	}
	if err := s.watch.pollOnce(ctx, observeTimeout); err != nil {
		step.Waits = "the monitors do not respond"
		return step, nil //nolint:nilerr // a restarted monitor causes an election
	}
	seen, _, _ := s.watch.snapshot()
	all := s.upgradeCandidates(ctx, seen, step.Ceph)
	pending := slices.DeleteFunc(slices.Clone(all), func(d fleet.Daemon) bool { return d.Image != outdatedImage })
	slices.SortStableFunc(pending, func(a, b fleet.Daemon) int { return fleet.Order(a.Kind, b.Kind) })
	step.Pending = []string{}
	for _, d := range pending {
		step.Pending = append(step.Pending, d.Name+" on "+d.Host)
	}
	if request.DryRun {
		step.Done = len(pending) == 0
		return step, nil
	}
	if len(pending) == 0 {
		if step.Waits = fleet.WhyNotRestart(fleet.Daemon{}, "", nil, seen.State()); step.Waits != "" {
			return step, nil
		}
		err := s.finishRollingUpgrade(ctx)
		step.Done = err == nil
		return step, err
	}
	next, waits := reconcile.NextRestart(pending, all, step.Ceph, seen.State())
	if step.Waits = waits; waits != "" {
		return step, nil
	}
	step.Restarted, err = s.restartForUpgrade(ctx, next, request.Pause)
	return step, err
}

// finishRollingUpgrade does what the start of a single machine does after an upgrade. It fails if the new manager cannot run its modules.
func (s *Supervisor) finishRollingUpgrade(ctx context.Context) error {
	if _, err := s.finishUpgrade(ctx); err != nil {
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	if err := checkVolumesModule(ctx, c); err != nil {
		return err
	}
	return cluster.EnsureSerialClones(ctx, c)
}

func checkVolumesModule(ctx context.Context, c cephadmin.Conn) error {
	modules, err := cephadmin.MgrModules(ctx, c)
	for _, m := range modules.Available {
		if m.Name == "volumes" && !m.CanRun {
			return fault.New(fault.Precondition, "all daemons were restarted, but CephFS volumes cannot be created or changed, because the "+
				"manager cannot run its module: %s. Check Ceph's packages, run `holdfast ceph mgr fail`, and repeat this command", m.Error)
		}
	}
	return err
}

// commonCeph returns the version of Ceph that is installed on all machines.
func (s *Supervisor) commonCeph(ctx context.Context) (string, error) {
	if err := s.askPeers(ctx, true); err != nil {
		return "", fmt.Errorf("every machine must be up for an upgrade: %w", err)
	}
	own := s.programs(ctx, true).Ceph
	for _, m := range s.roster().Members() {
		if m.InMaintenance() {
			return "", fault.New(fault.Busy, "%s is in maintenance: end that first", m.Name)
		}
		if other := s.stateOf(ctx, m).report.Ceph; other != own {
			return "", fault.New(fault.Precondition, "%s has Ceph %s, and this machine has %s: install the same version on all machines first",
				m.Name, other, own)
		}
	}
	installed, err := runnableCeph(ctx, s.tools.Runner)
	if err != nil {
		return "", err
	}
	last, err := s.lastRelease()
	return own, errors.Join(err, checkReleaseGap(installed, last, s.dir))
}

// upgradeCandidates lists the daemons of all machines.
func (s *Supervisor) upgradeCandidates(ctx context.Context, seen observation, installed string) (all []fleet.Daemon) {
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

// restartForUpgrade restarts daemons of one kind on one machine. Unless the user accepts a pause, it first waits for Ceph's consent.
func (s *Supervisor) restartForUpgrade(ctx context.Context, daemons []fleet.Daemon, pause bool) (names []string, err error) {
	if !pause {
		c, err := s.connect(ctx)
		if err != nil {
			return nil, err
		}
		if daemons, err = restartableWithoutPause(ctx, c, daemons); err != nil {
			return nil, err
		}
	}
	if err := s.restartOn(ctx, daemons); err != nil {
		return nil, err
	}
	for _, d := range daemons {
		names = append(names, d.Name+" on "+d.Host)
	}
	return names, nil
}

// restartableWithoutPause returns the whole batch, or else its first daemon, once Ceph agrees.
func restartableWithoutPause(ctx context.Context, c cephadmin.Conn, batch []fleet.Daemon) ([]fleet.Daemon, error) {
	ids := func(kind fleet.Kind) (list []string) {
		for _, d := range batch {
			if d.Kind == kind {
				list = append(list, refOf(d).ID)
			}
		}
		return list
	}
	if len(batch) > 1 {
		asking, cancel := context.WithTimeout(ctx, observeTimeout)
		defer cancel()
		if together, _ := reconcile.MayRestartTogether(asking, c, ids(fleet.OSD)); together { // awaitConsent reports a lasting error
			return batch, nil
		}
		batch = batch[:1]
	}
	return batch, awaitConsent(ctx, c, healthTimeout/2, ids(fleet.OSD), ids(fleet.Mon))
}

func refOf(d fleet.Daemon) daemon.Ref {
	_, id, _ := strings.Cut(d.Name, ".")
	return daemon.Ref{Kind: daemon.Kind(d.Kind), ID: id}
}

// restartOn restarts daemons of one machine, and waits until they work again.
func (s *Supervisor) restartOn(ctx context.Context, daemons []fleet.Daemon) (err error) {
	var refs []daemon.Ref
	var names []string
	for _, d := range daemons {
		refs, names = append(refs, refOf(d)), append(names, d.Name)
	}
	host := daemons[0].Host
	switch m := s.roster().Machine(host); {
	case m == nil:
		err = unknownMachine(host)
	case m.Name == s.state.Member:
		_, err = s.restartDaemons(ctx, refs)
	default:
		_, err = callRestart.Call(ctx, s.clientOf(*m), refs)
	}
	if err != nil {
		return fmt.Errorf("restart %s on %s: %w", strings.Join(names, ", "), host, err)
	}
	return nil
}

// awaitConsent waits until Ceph agrees that the daemons may stop, which takes a moment after a manager has started.
func awaitConsent(ctx context.Context, c cephadmin.Conn, limit time.Duration, osds, monitors []string) error {
	var need reconcile.Need
	err := pollWithTimeout(ctx, limit, "", "", func(ctx context.Context) (bool, error) {
		now := reconcile.WhyNeeded(ctx, c, osds, monitors)
		if need.Reason == "" || ctx.Err() == nil { // the end of the wait must not replace Ceph's reason
			need = now
		}
		return now.Reason == "", nil
	})
	switch {
	case err == nil || need.Reason == "":
		return err
	case need.Refused:
		return fault.New(fault.Precondition, "%s. Add --allow-pause to let volumes wait during the restarts", need.Reason)
	default:
		return fault.New(fault.Precondition, "%s. Check `holdfast status`, and then try again", need.Reason)
	}
}

// restartDaemons restarts daemons of this machine, and waits until they work again. The agent restarts its own OSDs.
func (s *Supervisor) restartDaemons(ctx context.Context, refs []daemon.Ref) (peer.None, error) {
	own := slices.Concat(s.daemons(), s.agentOSDs(), []daemon.Ref{gatewayRef()})
	if i := slices.IndexFunc(refs, func(r daemon.Ref) bool { return !slices.Contains(own, r) }); i >= 0 {
		return peer.None{}, fault.New(fault.NotFound, "%s does not run on %s", refs[i].Name(), s.state.Member)
	}
	chosen := func(name string) bool {
		return slices.ContainsFunc(refs, func(r daemon.Ref) bool { return r.Name() == name })
	}
	if err := s.findStrayFiles(chosen).refusal(); err != nil {
		return peer.None{}, err
	}
	before, err := s.osdDump(ctx)
	if err != nil {
		return peer.None{}, err
	}
	if slices.Contains(refs, s.self().Manager()) {
		s.yieldManager(ctx)
	}
	stopping := context.WithoutCancel(ctx)
	err = s.withDaemons(stopping, func() error { return s.stopGroups(stopping, chosen) })
	if err == nil && slices.Contains(refs, gatewayRef()) {
		return peer.None{}, s.bringUpGateway(stopping)
	}
	if err != nil {
		return peer.None{}, err
	}
	return peer.None{}, pollWithTimeout(ctx, mgrTimeout, "the daemons did not return", s.paths.Log(), func(ctx context.Context) (bool, error) {
		err := s.checkRestarted(ctx, refs, before.Epoch)
		return err == nil, err
	})
}

func (s *Supervisor) checkRestarted(ctx context.Context, refs []daemon.Ref, epoch int) error {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	for _, ref := range refs {
		if err := cephd.Ready(ctx, s.paths, ref); err != nil {
			return err
		}
		if err := cluster.CheckRegistered(ctx, c, ref, epoch); err != nil {
			return err
		}
	}
	return nil
}

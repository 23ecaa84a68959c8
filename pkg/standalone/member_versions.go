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
)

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

// upgradeView is the state of the cluster before one step of an upgrade.
type upgradeView struct {
	daemons  []fleet.Daemon // of all machines, without deadOSDs
	deadOSDs []fleet.Daemon // they cannot restart with a new key
	state    fleet.State
}

// observeForUpgrade also counts a daemon with an old type of key as outdated.
func (s *Supervisor) observeForUpgrade(ctx context.Context, installed string) (view upgradeView, err error) {
	if err := s.watch.pollOnce(ctx, observeTimeout); err != nil {
		return view, err
	}
	seen, _, _ := s.watch.snapshot()
	view.state = seen.State()
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return view, err
	}
	keys, _, err := cluster.OutdatedKeys(ctx, c)
	if err != nil {
		return view, err
	}
	for _, d := range s.allDaemons(ctx, c, seen, installed) {
		ref := refOf(d)
		isDown := func(osd cephadmin.OSD) bool { return osd.Up == 0 && daemon.OSDRef(osd.ID) == ref }
		if d.Image != outdatedImage && slices.ContainsFunc(seen.OSDMap.OSDs, isDown) {
			view.deadOSDs = append(view.deadOSDs, d)
			continue
		}
		if needsNewKey(ref, keys) {
			d.Image = outdatedImage
		}
		view.daemons = append(view.daemons, d)
	}
	return view, ctx.Err()
}

// allDaemons lists the daemons of all machines. A manager or MDS is ready if the monitors list it. The other kinds always count as
// ready; fleet.State reports failed monitors and OSDs.
func (s *Supervisor) allDaemons(ctx context.Context, c cephadmin.Conn, seen observation, installed string) (all []fleet.Daemon) {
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
			if d.Kind == fleet.Mgr || d.Kind == fleet.MDS {
				d.Ready = cluster.CheckRegistered(ctx, c, ref, 0) == nil
			}
			all = append(all, d)
		}
	}
	return all
}

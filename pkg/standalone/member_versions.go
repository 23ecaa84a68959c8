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
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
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

// observeForUpgrade also counts a daemon with an old type of key as pending. It leaves out the OSDs that are down, which cannot restart
// with a new key.
func (s *Supervisor) observeForUpgrade(
	ctx context.Context, installed daemon.Version,
) (r reconcile.Rollout, deadOSDs []fleet.Daemon, err error) {
	r, seen, err := s.memberRollout(ctx, installed)
	if err != nil {
		return r, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	keys, _, err := cluster.OutdatedKeys(ctx, r.Ceph)
	r.All = slices.DeleteFunc(r.All, func(d fleet.Daemon) bool {
		isDown := func(osd cephadmin.OSD) bool { return osd.Up == 0 && daemon.OSDRef(osd.ID) == refOf(d) }
		switch {
		case slices.Contains(r.Pending, d):
		case slices.ContainsFunc(seen.OSDMap.OSDs, isDown):
			deadOSDs = append(deadOSDs, d)
			return true
		case needsNewKey(refOf(d), keys):
			r.Pending = append(r.Pending, d)
		}
		return false
	})
	return r, deadOSDs, err
}

// memberRollout polls Ceph, and describes the daemons of all machines.
func (s *Supervisor) memberRollout(ctx context.Context, installed daemon.Version) (r reconcile.Rollout, seen observation, err error) {
	if err := s.watch.pollOnce(ctx, observeTimeout); err != nil {
		return r, seen, err
	}
	seen, _, _ = s.watch.snapshot()
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := s.connect(ctx)
	if err != nil {
		return r, seen, err
	}
	r = newRollout(c, seen.Snapshot, installed)
	for _, m := range s.roster().Members() {
		outdated := s.stateOf(ctx, m).report.Outdated
		refs := append(memberDaemons(s.roster(), m), osdsOn(seen, m.Name)...)
		if slices.Contains(outdated, gatewayRef().Name()) {
			refs = append(refs, gatewayRef())
		}
		addDaemons(ctx, &r, m.Name, refs, outdated)
	}
	return r, seen, ctx.Err()
}

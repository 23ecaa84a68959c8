package members

import (
	"context"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/machine/gateway"
)

// outdatedImage stands for the program of a daemon that was started before the installed Ceph.
const outdatedImage = "outdated"

// NewRollout returns a rollout to the installed Ceph, without daemons.
func NewRollout(c ceph.Cluster, seen admin.Snapshot, installed config.Version) rollout.Rollout {
	return rollout.Rollout{
		Ceph: c, Image: installed.String(), Target: installed, State: seen.State(),
		Required: config.ReleaseNumber(seen.OSDMap.RequireOSDRelease),
		Kinds:    []string{"mon", "osd"}, // the monitors may still list stopped instances of the other daemons
	}
}

// AddDaemons adds the daemons of one machine. A manager or MDS is ready if the monitors list it. The other kinds always count as ready;
// decide.State reports failed monitors and OSDs.
func AddDaemons(ctx context.Context, r *rollout.Rollout, machine string, refs []config.Ref, outdated []string) {
	for _, ref := range refs {
		d := decide.Daemon{Kind: decide.Kind(ref.Kind), Name: ref.Name(), ID: ref.ID, Host: machine, Image: r.Image, Ready: true}
		if d.Kind == decide.Mgr || d.Kind == decide.MDS {
			d.Ready = admin.CheckRegistered(ctx, r.Ceph, ref, 0) == nil
		}
		if slices.Contains(outdated, d.Name) {
			d.Image = outdatedImage
			r.Pending = append(r.Pending, d)
		}
		r.All = append(r.All, d)
	}
}

func refOf(d decide.Daemon) config.Ref { return config.Ref{Kind: config.Kind(d.Kind), ID: d.ID} }

// commonCeph returns the version of Ceph that is installed on all machines.
func (s *Member) commonCeph(ctx context.Context) (installed config.Version, err error) {
	if err := s.AskPeers(ctx, true); err != nil {
		return installed, fmt.Errorf("every machine must be up for an upgrade: %w", err)
	}
	own := s.machine.Describe(ctx, true).Ceph
	for _, m := range s.Roster().Members() {
		if m.InMaintenance() {
			return installed, fault.New(fault.Busy, "%s is in maintenance: end that first", m.Name)
		}
		if other := s.StateOf(ctx, m).Report.Ceph; other != own {
			return installed, fault.New(fault.Precondition,
				"%s has Ceph %s, and this machine has %s: install the same version on all machines first", m.Name, other, own)
		}
	}
	return s.machine.CheckInstalled(ctx)
}

// observeForUpgrade also counts a daemon with an old type of key as pending. It leaves out the OSDs that are down, which cannot restart
// with a new key.
func (s *Member) observeForUpgrade(
	ctx context.Context, installed config.Version,
) (r rollout.Rollout, deadOSDs []decide.Daemon, err error) {
	r, seen, err := s.memberRollout(ctx, installed)
	if err != nil {
		return r, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	keys, _, err := admin.OutdatedKeys(ctx, r.Ceph)
	r.All = slices.DeleteFunc(r.All, func(d decide.Daemon) bool {
		isDown := func(osd commands.OSD) bool { return osd.Up == 0 && config.OSDRef(osd.ID) == refOf(d) }
		switch {
		case slices.Contains(r.Pending, d):
		case slices.ContainsFunc(seen.OSDMap.OSDs, isDown):
			deadOSDs = append(deadOSDs, d)
			return true
		case NeedsNewKey(refOf(d), keys):
			r.Pending = append(r.Pending, d)
		}
		return false
	})
	return r, deadOSDs, err
}

// memberRollout polls Ceph, and describes the daemons of all machines.
func (s *Member) memberRollout(ctx context.Context, installed config.Version) (r rollout.Rollout, seen admin.Snapshot, err error) {
	if seen, err = s.cluster.Observe(ctx, true); err != nil {
		return r, seen, err
	}
	ctx, cancel := context.WithTimeout(ctx, cephTimeout)
	defer cancel()
	c, err := s.cluster.Connect(ctx)
	if err != nil {
		return r, seen, err
	}
	r = NewRollout(c, seen, installed)
	for _, m := range s.Roster().Members() {
		outdated := s.StateOf(ctx, m).Report.Outdated
		refs := append(DaemonsOf(s.Roster(), m), OSDsOn(seen, m.Name)...)
		if slices.Contains(outdated, gateway.Ref().Name()) {
			refs = append(refs, gateway.Ref())
		}
		AddDaemons(ctx, &r, m.Name, refs, outdated)
	}
	return r, seen, ctx.Err()
}

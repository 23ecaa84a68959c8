package standalone

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
)

// outdatedImage stands for the program of a daemon that was started before the installed Ceph.
const outdatedImage = "outdated"

// newRollout returns a rollout to the installed Ceph, without daemons.
func newRollout(c ceph.Cluster, seen cluster.Snapshot, installed daemon.Version) reconcile.Rollout {
	return reconcile.Rollout{
		Ceph: c, Image: installed.String(), Target: installed, State: seen.State(),
		Required: daemon.ReleaseNumber(seen.OSDMap.RequireOSDRelease),
		Kinds:    []string{"mon", "osd"}, // the monitors may still list stopped instances of the other daemons
	}
}

// addDaemons adds the daemons of one machine. A manager or MDS is ready if the monitors list it. The other kinds always count as ready;
// fleet.State reports failed monitors and OSDs.
func addDaemons(ctx context.Context, r *reconcile.Rollout, machine string, refs []daemon.Ref, outdated []string) {
	for _, ref := range refs {
		d := fleet.Daemon{Kind: fleet.Kind(ref.Kind), Name: ref.Name(), ID: ref.ID, Host: machine, Image: r.Image, Ready: true}
		if d.Kind == fleet.Mgr || d.Kind == fleet.MDS {
			d.Ready = cluster.CheckRegistered(ctx, r.Ceph, ref, 0) == nil
		}
		if slices.Contains(outdated, d.Name) {
			d.Image = outdatedImage
			r.Pending = append(r.Pending, d)
		}
		r.All = append(r.All, d)
	}
}

func refOf(d fleet.Daemon) daemon.Ref { return daemon.Ref{Kind: daemon.Kind(d.Kind), ID: d.ID} }

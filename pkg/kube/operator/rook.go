package operator

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/conditions"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/keyrotation"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/resources"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/state"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/swap"
)

func newRookSwap(c *clusterReconciler) *swap.Controller {
	return &swap.Controller{
		Client: c.Client, Dialer: c.Dialer, Runner: c.Runner, Log: c.Log, Jobs: &c.jobs, Observer: c.observer, Workloads: c.workloads,
		Problems: c.problems, Certificates: c.certificates, Objects: c.objects, CephVersion: cephVersionBy(c.probeImage),
		DevicesOf: c.devicesOf, EditClusterMap: c.editClusterMap,
		Gateways: func(
			ctx context.Context, reached ceph.Cluster, objects pods.Cluster, id identity.Identity, store *v1alpha1.CephObjectStore,
		) (workloads.Gateways, error) {
			return c.resources.BuildGateways(ctx, &resources.Connection{Cluster: reached, Builder: objects, ID: id}, store, &appsv1.Deployment{})
		},
		KeepKeys: func(ctx context.Context, cluster *v1alpha1.CephCluster, id identity.Identity) error {
			_, err := c.keys.Of(client.ObjectKeyFromObject(cluster), id).StartAt(ctx, keyrotation.SpecOf(cluster), true)
			return err
		},
	}
}

// holdForTakeover replaces the pass while Rook can still get its cluster back. It only reports the state, and controls drains.
func (p *clusterPass) holdForTakeover(ctx context.Context) error {
	t, err := observe.TakeoverOf(ctx, p.c.Client, p.name)
	p.wasRooks = t != nil
	if err != nil || !t.IsInProgress() {
		return err
	}
	p.c.rook.Advance(p.name, t)
	p.status.Task = describeTakeover(t.State)
	if p.monitors, err = observe.MonitorList(ctx, p.c.Client, p.name); err != nil {
		return err
	}
	if p.monitors.FSID == t.Plan.FSID {
		if err := p.observeTakeover(ctx, t.Status.Swapped == len(t.Plan.Daemons)); err != nil {
			return err
		}
	}
	if t.Request != state.Start || !t.Status.Reached {
		conditions.SetReady(&p.status.Conditions, p.cluster.Generation, conditions.Readiness{
			Reason: v1alpha1.ReasonWaits, Message: p.status.Task,
		})
	}
	return errPassEnds
}

func (p *clusterPass) observeTakeover(ctx context.Context, isSwapped bool) (err error) {
	if p.id, err = identity.Read(ctx, p.c.Client, p.name, p.monitors.FSID); err != nil {
		return err
	}
	if err := p.watch(); err != nil {
		return err
	}
	p.status.FSID = p.id.FSID
	setDaemonStatus(p.status, p.cluster, len(p.monitors.Monitors), p.seen, nil, "")
	if !isSwapped {
		return nil
	}
	drains, err := p.c.disruption.ReconcileDrains(ctx, p.cluster, p.c.objects(p.cluster, p.id.FSID), p.monitors, p.id, p.seen)
	p.status.Task = conditions.JoinTasks(p.status.Task, drains)
	return err
}

func describeTakeover(s state.State) string {
	switch {
	case !s.Status.Reached:
		return conditions.JoinTasks(fmt.Sprintf("take-over from Rook (%s): Holdfast runs %d of %d daemons", s.Request, s.Status.Swapped,
			len(s.Plan.Daemons)), s.Status.Message)
	case s.Request == state.Back:
		return "Rook's daemons run again: complete their return with `kubectl holdfast takeover back`"
	}
	return "Holdfast runs all daemons, but replaces no disk or monitor and applies no change until `kubectl holdfast takeover finish`"
}

func (p *clusterPass) serveCephCSI(context.Context) error {
	if !p.wasRooks {
		return nil
	}
	return p.c.rook.ServeCephCSI(p.name, p.monitors)
}

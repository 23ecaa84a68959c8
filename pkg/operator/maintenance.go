package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/reconcile"
)

// omittedDuties has the recurring repairs that the cluster's controller leaves out.
var omittedDuties = map[reconcile.Duty]string{
	reconcile.RecreateFilesystem: "each CephFilesystem recreates its own file system, with the pools of its spec",
}

// saveOSDKeys runs osdKeys.sync in the background, at once for a new OSD. It returns the error of the last attempt.
func (c *clusterReconciler) saveOSDKeys(name types.NamespacedName, id identity, seen observation) error {
	if !seen.hasQuorum() {
		return nil
	}
	return c.jobs.do(c.lifetime, "LUKS keys of "+name.Name, fmt.Sprint(seen.totalOSDs(), seen.UpOSDs()), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, cephTimeout)
		defer cancel()
		reached, err := c.observer.dial(ctx, name)
		if err != nil {
			return err
		}
		return osdKeys{c.Client, name}.sync(ctx, reached, id.secret)
	}, func() {})
}

// maintain runs the recurring repairs in the background. It returns the error of the last attempt.
func (c *clusterReconciler) maintain(name types.NamespacedName, image string, seen observation) error {
	upkeep := c.observer.upkeepOf(name)
	if !seen.hasQuorum() || upkeep == nil {
		return nil
	}
	return c.jobs.do(c.lifetime, "maintenance of "+name.Name, fmt.Sprint(seen.Versions, seen.State()), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*cephTimeout)
		defer cancel()
		reached, err := c.observer.dial(ctx, name)
		if err != nil {
			return err
		}
		return upkeep.Run(ctx, reconcile.Round{
			Ceph: reached, Seen: seen.Snapshot, Target: newestIn(seen.Versions), Runtime: deployedDaemons{c, name, image, reached},
		})
	}, func() { c.observer.notify(c.lifetime, name) })
}

// deployedDaemons is the reconcile.UpkeepRuntime of Kubernetes.
type deployedDaemons struct {
	c     *clusterReconciler
	name  types.NamespacedName
	image string
	ceph  ceph.Cluster
}

// Rollout counts a daemon as pending if it has another image, or waits for a restart with new settings.
func (d deployedDaemons) Rollout(ctx context.Context) (reconcile.Rollout, error) {
	seen, _ := d.c.observer.last(d.name)
	r, err := d.c.rolloutOf(ctx, d.name, seen, d.image)
	r.All = slices.DeleteFunc(r.All, func(one fleet.Daemon) bool {
		return one.Kind == fleet.OSD && seen.isUnused(one.ID)
	})
	r.Ceph, r.Pending = d.ceph, slices.DeleteFunc(slices.Clone(r.All), func(one fleet.Daemon) bool {
		return one.Image == d.image && d.c.applied.whyWaiting(one.Name) == ""
	})
	// chooseImage refuses an older image by the observed versions, so they must allow the newer key type before Ceph uses it.
	if step, _ := r.Peek(); err == nil && step.Kind != reconcile.Admit && seen.Versions != "" &&
		keyTypeIn(seen.Versions) < r.Target.KeyType() {
		err = fault.New(fault.Busy, "the daemons run Ceph %s", seen.Versions)
	}
	return r, err
}

// RestartMonitor counts as a restart for the other daemons, and for drains.
func (d deployedDaemons) RestartMonitor(ctx context.Context, monitor fleet.Daemon) error {
	reason := d.c.applied.whyHeld(monitor.Image)
	if reason == "" {
		reason = d.c.applied.claim(reconcile.Step{})
	}
	if reason != "" {
		return fmt.Errorf("%w, because %s", reconcile.ErrNotNow, reason)
	}
	return restartPods(ctx, d.c.Client, d.name.Namespace, monitor.Name)
}

// restartPods restarts the pods of a Deployment, like `kubectl rollout restart`.
func restartPods(ctx context.Context, c client.Client, namespace, name string) error {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}}
	d.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("Deployment"))
	if err := checkOwnership(ctx, c, d); err != nil {
		return err
	}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`,
		time.Now().Format(time.RFC3339Nano))
	if err := c.Patch(ctx, d, client.RawPatch(types.MergePatchType, patch), fieldOwner); err != nil {
		return fmt.Errorf("restart %s: %w", name, err)
	}
	return nil
}

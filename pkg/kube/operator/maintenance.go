package operator

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/workloads"
)

// maintain runs the recurring repairs in the background. It returns the error of the last attempt.
func (c *clusterReconciler) maintain(name types.NamespacedName, image string, seen observe.Observation) error {
	upkeep := c.observer.UpkeepOf(name)
	if !seen.HasQuorum() || upkeep == nil {
		return nil
	}
	return c.jobs.Do("maintenance of "+name.Name, fmt.Sprint(seen.Versions, seen.State()), func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 2*observe.CephTimeout)
		defer cancel()
		reached, err := c.observer.Dial(ctx, name)
		if err != nil {
			return err
		}
		return upkeep.Run(ctx, rollout.Round{
			Ceph: reached, Seen: seen.Snapshot, Target: observe.NewestIn(seen.Versions), Runtime: deployedDaemons{c, name, image, reached},
		})
	}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
}

// deployedDaemons is the rollout.UpkeepRuntime of Kubernetes.
type deployedDaemons struct {
	c     *clusterReconciler
	name  types.NamespacedName
	image string
	ceph  ceph.Cluster
}

// Rollout counts a daemon as pending if it has another image, or waits for a restart with new settings.
func (d deployedDaemons) Rollout(ctx context.Context) (rollout.Rollout, error) {
	seen, _ := d.c.observer.Last(d.name)
	r, err := d.c.workloads.RolloutOf(ctx, d.name, seen, d.image)
	r.All = slices.DeleteFunc(r.All, func(one decide.Daemon) bool {
		return one.Kind == decide.OSD && seen.IsUnused(one.ID)
	})
	r.Ceph, r.Pending = d.ceph, slices.DeleteFunc(slices.Clone(r.All), func(one decide.Daemon) bool {
		return one.Image == d.image && d.c.workloads.Restarts.WhyWaiting(one.Name) == ""
	})
	// chooseImage refuses an older image by the observed versions, so they must allow the newer key type before Ceph uses it.
	if step, _ := r.Peek(); err == nil && step.Kind != rollout.Admit && seen.Versions != "" &&
		observe.KeyTypeIn(seen.Versions) < r.Target.KeyType() {
		err = fault.New(fault.Busy, "the daemons run Ceph %s", seen.Versions)
	}
	return r, err
}

// RestartMonitor counts as a restart for the other daemons, and for drains.
func (d deployedDaemons) RestartMonitor(ctx context.Context, monitor decide.Daemon) error {
	reason := d.c.workloads.Images.WhyHeld(monitor.Image)
	if reason == "" {
		reason = d.c.workloads.Restarts.Claim(rollout.Step{})
	}
	if reason != "" {
		return fmt.Errorf("%w, because %s", rollout.ErrNotNow, reason)
	}
	return workloads.RestartPods(ctx, d.c.Client, d.name.Namespace, monitor.Name)
}

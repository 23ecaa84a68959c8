package operator

import (
	"context"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

//holdfast:checks kubernetes

func lostVolumesJob(cluster string) string { return "lost volumes of " + cluster }

// lostVolumeWarnings reports that the last attempt to read the losses has failed.
func (c *clusterReconciler) lostVolumeWarnings(cluster string) []string {
	if err := c.jobs.LastError(lostVolumesJob(cluster)); err != nil {
		return []string{"it is unknown whether volumes have lost their data: " + err.Error()}
	}
	return nil
}

// lostVolumeChecks reports the losses that the CSI controllers have found. It reads them in the background, because that waits for OSDs.
// The last count stays while they cannot be read; until the first one, the check that the status already has stays.
func (c *clusterReconciler) lostVolumeChecks(name types.NamespacedName, status *v1alpha1.CephClusterStatus) []health.Check {
	if seen, _ := c.observer.Last(name); seen.UpOSDs() > 0 {
		_ = c.jobs.Do(lostVolumesJob(name.Name), "", func(ctx context.Context) error { // see lostVolumeWarnings
			ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
			defer cancel()
			reached, err := c.observer.Dial(ctx, name)
			if err != nil {
				return err
			}
			n, err := admin.CountLostVolumes(ctx, reached)
			if err == nil || n > 0 {
				c.lostVolumes.Store(name.Name, n)
			}
			return err
		}, func() { c.observer.Notify(c.jobs.Lifetime, name) })
	}
	stored, _ := c.lostVolumes.Load(name.Name)
	if n, isKnown := stored.(int); isKnown {
		return admin.LostVolumeChecks(n, "run `holdfast volume orphans` in the CSI controller's pod (docs/guides/kubernetes-operations.md)")
	}
	return observe.LastChecks(status, codes.VolumeLost)
}

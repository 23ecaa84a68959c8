package operator

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/progress"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// reconcileNodes handles drains, replaces the monitors of lost nodes, and releases the volumes of dead nodes. It returns a description of
// the work in progress.
func (c *clusterReconciler) reconcileNodes(
	ctx context.Context, cluster *v1alpha1.CephCluster, objects pods.Cluster, described cephd.Cluster, id identity.Identity,
	seen observe.Observation,
) (string, error) {
	drains, err := c.disruption.ReconcileDrains(ctx, cluster, objects, described, id, seen)
	if err != nil {
		return "", err
	}
	replaced, err := c.reconcileMonitors(ctx, cluster, objects, described, id, seen)
	if err != nil {
		return "", err
	}
	dead, err := c.disruption.TaintDeadNodes(ctx, cluster, described, id, seen)
	return progress.JoinTasks(replaced, dead, drains), err
}

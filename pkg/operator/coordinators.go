package operator

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/internal/admin/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/internal/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
)

// reconcileCoordinators changes the raft membership so that the voters are the coordinators in the monitors' pods. While a change is in
// progress, it returns an error that describes the change.
func (k *monitorReconciler) reconcileCoordinators(ctx context.Context, described cephd.Cluster, all []fleet.Monitor) error {
	api, err := identity.DialCoordinators(k.id, described.Monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	return reconcile.Coordinators(ctx, api, all, func(id string) string {
		return pods.CoordinatorAt(described.Monitors[slices.IndexFunc(described.Monitors, func(m cephd.Monitor) bool { return m.ID == id })])
	}, k.Log)
}

// removeCoordinator removes a monitor's coordinator from the raft cluster.
func (k *monitorReconciler) removeCoordinator(ctx context.Context, id string) error {
	described, err := observe.MonitorList(ctx, k.Client, client.ObjectKeyFromObject(k.cluster))
	if err != nil {
		return err
	}
	api, err := identity.DialCoordinators(k.id, described.Monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	return reconcile.RemoveVoter(ctx, api, id)
}

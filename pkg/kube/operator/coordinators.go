package operator

import (
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/pods"
)

// reconcileCoordinators changes the raft membership so that the voters are the coordinators in the monitors' pods. While a change is in
// progress, it returns an error that describes the change.
func (k *monitorReconciler) reconcileCoordinators(ctx context.Context, described daemon.Cluster, all []decide.Monitor) error {
	api, err := identity.DialCoordinators(k.id, described.Monitors)
	if err != nil {
		return err
	}
	defer api.Close()
	return rollout.Coordinators(ctx, api, all, func(id string) string {
		return pods.CoordinatorAt(described.Monitors[slices.IndexFunc(described.Monitors, func(m daemon.Monitor) bool { return m.ID == id })])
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
	return rollout.RemoveVoter(ctx, api, id)
}

package operator

import (
	"context"
	"fmt"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/fleet"
	"github.com/holdfast-storage/holdfast/pkg/operator/pods"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/coordinatorapi/coordinatorv1"
)

// reconcileCoordinators changes the raft membership so that the voters are the coordinators in the monitors' pods. While a change is in
// progress, it returns an error that describes the change.
func (k *monitorReconciler) reconcileCoordinators(ctx context.Context, described cephd.Cluster, all []fleet.Monitor) error {
	api, members, err := k.voters(ctx, described)
	if err != nil {
		return err
	}
	defer api.Close()
	joins, leaves := fleet.Coordinators(all, members)
	if joins == "" && leaves == "" {
		return nil
	}
	k.Log.Info("coordinators change", "joins", joins, "leaves", leaves)
	_, err = coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
			if leaves != "" {
				return api.RemoveMember(ctx, &coordinatorv1.RemoveMemberRequest{Name: leaves}, o...)
			}
			i := slices.IndexFunc(described.Monitors, func(m cephd.Monitor) bool { return m.ID == joins })
			return api.AddMember(ctx, &coordinatorv1.AddMemberRequest{
				Member: &coordinatorv1.Member{Name: joins, Address: pods.CoordinatorAt(described.Monitors[i])},
			}, o...)
		})
	if err != nil {
		return fmt.Errorf("update the set of coordinators, so that one runs with each monitor: %w", err)
	}
	return fault.New(fault.Busy, "updating the set of coordinators, so that one runs with each monitor")
}

// voters connects to the coordinators, and returns the names of the voting members.
func (k *monitorReconciler) voters(ctx context.Context, described cephd.Cluster) (*coordinatorapi.Client, []string, error) {
	api, err := dialCoordinators(k.id, described.Monitors)
	if err != nil {
		return nil, nil, err
	}
	status, err := coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
			return api.GetStatus(ctx, &coordinatorv1.GetStatusRequest{}, o...)
		})
	if err != nil {
		api.Close()
		return nil, nil, fmt.Errorf("list the coordinator members: %w", err)
	}
	var members []string
	for _, m := range status.GetMembers() {
		members = append(members, m.GetName())
	}
	return api, members, nil
}

// removeCoordinator removes a monitor's coordinator from the raft cluster. The other coordinators refuse the removal if it would leave them
// without a majority.
func (k *monitorReconciler) removeCoordinator(ctx context.Context, id string) error {
	described, err := k.readMonitorList(ctx, client.ObjectKeyFromObject(k.cluster))
	if err != nil {
		return err
	}
	api, members, err := k.voters(ctx, described)
	if err != nil {
		return err
	}
	defer api.Close()
	if !slices.Contains(members, id) {
		return nil
	}
	_, err = coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorv1.CoordinatorClient, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
			return api.RemoveMember(ctx, &coordinatorv1.RemoveMemberRequest{Name: id}, o...)
		})
	if err != nil {
		return fmt.Errorf("remove the coordinator that runs with mon.%s: %w", id, err)
	}
	return nil
}

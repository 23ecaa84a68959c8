package rollout

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// Coordinators makes one change to the raft membership, so that a voter runs with each monitor. The IDs of the monitors must be the names
// of their coordinators. After a change, it returns fault.Busy.
func Coordinators(
	ctx context.Context, api *coordinatorapi.Client, monitors []decide.Monitor, address func(name string) string, log *slog.Logger,
) error {
	members, err := Voters(ctx, api)
	if err != nil {
		return err
	}
	joins, leaves := decide.Coordinators(monitors, members)
	if joins == "" && leaves == "" {
		return nil
	}
	log.Info("changing the set of coordinators", "joins", joins, "leaves", leaves)
	_, err = coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Status, error) {
			if leaves != "" {
				return api.RemoveMember(ctx, &v1.RemoveMemberRequest{Name: leaves}, o...)
			}
			return api.AddMember(ctx, &v1.AddMemberRequest{Member: &v1.Member{Name: joins, Address: address(joins)}}, o...)
		})
	if err != nil {
		return fmt.Errorf("update the set of coordinators, so that one runs with each monitor: %w", err)
	}
	return fault.New(fault.Busy, "updating the set of coordinators, so that one runs with each monitor")
}

// Voters returns the names of the raft cluster's voting members.
func Voters(ctx context.Context, api *coordinatorapi.Client) (names []string, err error) {
	status, err := coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Status, error) {
			return api.GetStatus(ctx, &v1.GetStatusRequest{}, o...)
		})
	if err != nil {
		return nil, fmt.Errorf("list the coordinator members: %w", err)
	}
	for _, m := range status.GetMembers() {
		names = append(names, m.GetName())
	}
	return names, nil
}

// RemoveVoter removes a coordinator from the raft cluster, if it is a member. The other coordinators refuse the removal if it would leave
// them without a majority.
func RemoveVoter(ctx context.Context, api *coordinatorapi.Client, name string) error {
	members, err := Voters(ctx, api)
	if err != nil || !slices.Contains(members, name) {
		return err
	}
	_, err = coordinatorapi.Once(ctx, api,
		func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*v1.Status, error) {
			return api.RemoveMember(ctx, &v1.RemoveMemberRequest{Name: name}, o...)
		})
	if err != nil {
		return fmt.Errorf("remove coordinator %s: %w", name, err)
	}
	return nil
}

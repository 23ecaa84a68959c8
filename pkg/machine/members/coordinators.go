package members

import (
	"context"
	"log/slog"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

// Coordinators is a client of the cluster's coordinators.
type Coordinators interface {
	hardware.Coordinators

	// Roster and SetRoster read and replace the roster in the raft log. SetRoster returns fault.Aborted if the revision has changed.
	Roster(ctx context.Context) (coordinatorapi.Roster, error)
	SetRoster(ctx context.Context, revision uint64, r coordinatorapi.Roster, action string) error
	// Follow makes one change to the voters, so that one runs with each monitor. After a change, it returns fault.Busy.
	Follow(ctx context.Context, monitors []decide.Monitor, address func(name string) string) error
	// RemoveVoter removes a coordinator from the raft cluster, if it is a member.
	RemoveVoter(ctx context.Context, name string) error
	// RaiseVersion reports that all machines support this program's cluster version.
	RaiseVersion(ctx context.Context) (clusterversion.State, error)
	Close()
}

// RaftClient is the Coordinators of a real cluster.
type RaftClient struct {
	*coordinatorapi.Client
	Log *slog.Logger
}

// Follow implements Coordinators.
func (c RaftClient) Follow(ctx context.Context, monitors []decide.Monitor, address func(name string) string) error {
	return rollout.Coordinators(ctx, c.Client, monitors, address, c.Log)
}

// RemoveVoter implements Coordinators.
func (c RaftClient) RemoveVoter(ctx context.Context, name string) error {
	return rollout.RemoveVoter(ctx, c.Client, name)
}

package supervisor

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/hardware"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/roster"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const (
	// jobsTimeout limits how long the status waits for the coordinators.
	jobsTimeout = 500 * time.Millisecond
	// offerInterval is how often new OSDs are offered while they stay the same.
	offerInterval = 15 * time.Second
)

// readJobs returns none if no coordinator responds, which the status reports otherwise.
func readJobs(ctx context.Context, in *installation.Installation) []health.Job {
	api, err := in.DialCoordinators()
	if err != nil {
		return nil
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(ctx, jobsTimeout)
	defer cancel()
	list, _ := api.Plans(ctx, false)
	return coordinatorapi.JobsOf(list, func(args ...string) string { return datadir.Command(in.Dir, args...) })
}

// hasOldMembers reports whether a coordinator may be too old for expansions.
func hasOldMembers(in *installation.Installation) bool {
	return in.IsMember() && in.Member.ClusterVersion().Version == clusterversion.Oldest
}

// newOSDWatch proposes a plan for the new OSDs that have none, such as those that an agent has selected or that an older version has left.
type newOSDWatch struct {
	weightless  []int
	offeredAt   time.Time
	isConverted bool // survey.NewOSDsKey is gone
}

func (w *newOSDWatch) offer(
	ctx context.Context, in *installation.Installation, access *installation.CephAccess, seen admin.Snapshot,
) error {
	isSame := slices.Equal(seen.Copies.Weightless, w.weightless)
	isIdle := len(w.weightless) == 0 && w.isConverted && !slices.ContainsFunc(seen.Jobs, func(j health.Job) bool { return j.Command != "" })
	if seen.Stale() || hasOldMembers(in) || isSame && (isIdle || time.Since(w.offeredAt) < offerInterval) {
		return nil
	}
	w.weightless, w.offeredAt = seen.Copies.Weightless, time.Now()
	err := offerNewOSDs(ctx, in, access, hardware.Arrival{IsComplete: true})
	if errors.Is(err, fault.Unavailable) {
		w.offeredAt = time.Time{}
	}
	if err != nil || w.isConverted {
		return err
	}
	c, err := access.Connect(ctx)
	if err == nil && in.IsMember() {
		err = commands.ConfigKeyRemove(ctx, c, survey.NewOSDsKey)
	}
	w.isConverted = err == nil
	return err
}

// offerNewOSDs offers the new OSDs among those of the request, or all if it is complete. It returns fault.Unsupported before cluster
// version 6.
func offerNewOSDs(ctx context.Context, in *installation.Installation, access *installation.CephAccess, a hardware.Arrival) error {
	c, err := access.Connect(ctx)
	if err != nil {
		return err
	}
	fresh, err := admin.NewOSDs(ctx, c)
	if err != nil {
		return err
	}
	api, err := in.DialCoordinators()
	if err != nil {
		return err
	}
	defer api.Close()
	a.OSDs = slices.DeleteFunc(fresh, func(id int) bool { return !a.IsComplete && !slices.Contains(a.OSDs, id) })
	if len(a.OSDs) > 0 {
		if in.IsMember() {
			for _, m := range in.Member.Roster().Machines {
				if m.Stage == roster.Leaving || m.Stage == roster.Removed {
					a.Leaving = append(a.Leaving, m.Name)
				}
			}
		}
		if a.Policies, err = api.PoliciesForExpansion(ctx); err != nil {
			return err
		}
	}
	_, err = hardware.Offer(ctx, c, api, a)
	return err
}

// useJoinedOSDs starts the plan for the OSDs of `holdfast join`, which is its approval.
func (s *startup) useJoinedOSDs(ctx context.Context, ids []int) error {
	if len(ids) == 0 {
		return nil
	}
	return wait.Within(ctx, installation.OSDsTimeout, "the plan for the new OSDs cannot start", s.in.Paths.Log(),
		func(ctx context.Context) (bool, error) {
			err := offerNewOSDs(ctx, s.in, s.access, hardware.Arrival{OSDs: ids, Approval: hardware.UnlessRiskier})
			if !errors.Is(err, fault.Unsupported) {
				return err == nil, err
			}
			c, err := s.access.Connect(ctx)
			if err != nil {
				return false, err
			}
			return admin.OfferNewOSDs(ctx, c, ids) // `holdfast pool raise` may follow at once
		})
}

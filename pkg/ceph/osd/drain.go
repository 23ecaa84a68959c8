package osd

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// awaitDrained is like awaitSafe, but keeps waiting while data is being copied, which takes days for a large disk.
func (n *Env) awaitDrained(ctx context.Context, id int) error {
	drained, moved := n.continuously(falseDuringOutage(n.isDrained(id))), time.Now()
	var peak int64 // the most objects that were not in their place
	return wait.Until(ctx, pollInterval, func() (bool, error) {
		done, err := drained(ctx)
		if done || err != nil {
			return done, err
		}
		status, err := commands.GetStatus(ctx, n.Cluster)
		if err != nil && !isTemporary(err) {
			return false, err
		}
		pgs := status.PGMap
		if pgs.IsRecovering() {
			moved = time.Now()
		}
		if time.Since(moved) > n.timeout() {
			return false, fault.New(fault.Precondition, "%s still has data that cannot be moved to another OSD, and nothing was copied for %s. "+
				"Check `holdfast status`, create another OSD (`holdfast osd prepare DISK`), then resume this plan", name(id), n.timeout())
		}
		progress, left := executor.Progress{OnlyWaits: true, Rate: storage.Bytes(pgs.RecoveringBytes)}, pgs.Misplaced+pgs.Degraded
		if peak = max(peak, left); peak > 0 && err == nil {
			progress.Done, progress.Total = storage.Bytes(float64(n.Expected)*float64(peak-left)/float64(peak)), n.Expected
		}
		if time.Since(moved) > 2*n.settleTime() {
			progress.Held = "no data is moving: see `holdfast status`"
		}
		n.report(progress)
		return false, nil
	})
}

// isDrained also requires clean PGs. The manager discards the statistics of an OSD that is out (ClusterState::ingest_pgstats), so it calls
// the OSD safe to destroy while other OSDs still have to recover objects from it.
func (n *Env) isDrained(id int) condition {
	return func(ctx context.Context) (bool, error) {
		if safe, err := n.safeToDestroy(id)(ctx); !safe || err != nil {
			return false, err
		}
		return n.allPGsClean(ctx)
	}
}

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

// drainMeasureInterval is how often the data on a draining OSD is measured. The OSDs report it that often.
const drainMeasureInterval = 5 * time.Second

// awaitDrained is like awaitSafe, but keeps waiting while data is being copied, which takes days for a large disk.
func (n *Env) awaitDrained(ctx context.Context, id int) error {
	safe, moved := n.continuously(falseDuringOutage(n.safeToDestroy(id))), time.Now()
	var measured time.Time
	progress := executor.Progress{OnlyWaits: true}
	return wait.Until(ctx, pollInterval, func() (bool, error) {
		done, err := safe(ctx)
		if done || err != nil {
			return done, err
		}
		isMoving, rate, err := n.recovering(ctx)
		if err != nil {
			return false, err
		}
		if isMoving {
			moved = time.Now()
		}
		if time.Since(moved) > n.timeout() {
			return false, fault.New(fault.Precondition, "%s still has data that cannot be moved to another OSD, and nothing was copied for %s. "+
				"Check `holdfast status`, create another OSD (`holdfast osd prepare DISK`), then resume this plan", name(id), n.timeout())
		}
		if n.Report != nil && time.Since(measured) >= drainMeasureInterval {
			measured, progress.Rate = time.Now(), rate
			n.measureDrain(ctx, id, &progress)
		}
		progress.Held = ""
		if time.Since(moved) > 2*n.settleTime() {
			progress.Held = "no data is moving: see `holdfast status`"
		}
		n.report(progress)
		return false, nil
	})
}

// recovering reports whether data is being copied, and the bytes per second. It returns false while no monitor responds.
func (n *Env) recovering(ctx context.Context) (bool, storage.Bytes, error) {
	status, err := commands.GetStatus(ctx, n.Cluster)
	if isTemporary(err) {
		return false, 0, nil
	}
	return status.PGMap.RecoveringObjects+status.PGMap.RecoveringBytes > 0, storage.Bytes(status.PGMap.RecoveringBytes), err
}

// measureDrain updates the bytes that have left an OSD, if the manager knows them.
func (n *Env) measureDrain(ctx context.Context, id int, p *executor.Progress) {
	ctx, cancel := context.WithTimeout(ctx, drainMeasureInterval)
	defer cancel()
	stats, _ := commands.OSDStats(ctx, n.Cluster)
	if left := storage.Bytes(statOf(stats, id).DataKB) * storage.KiB; left > 0 {
		p.Total = max(p.Total, left)
		p.Done = p.Total - left
	}
}

package controller

import (
	"context"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

// presenceChecks is the number of snapshots that are checked concurrently.
const presenceChecks = 8

// CheckedInventory is like Inventory, and also checks that the data of each ready snapshot exists.
func (ad *Admin) CheckedInventory(ctx context.Context) (volumeapi.Inventory, error) {
	return ad.inventory(ctx, true)
}

// addSnapshotConditions sets the Condition of the described snapshots. After a timeout, it marks the remaining ones as unknown, because
// each of them would time out too.
func (ad *Admin) addSnapshotConditions(ctx context.Context, list []storedRecord, described []volumeapi.Record) {
	var checks errgroup.Group
	var timedOut atomic.Pointer[error]
	checks.SetLimit(presenceChecks)
	for i, k := range list {
		if r := k.record; described[i].ID == "" || r.Kind != record.KindSnapshot || r.State != record.Ready || r.GroupSnapshot != "" {
			continue
		}
		checks.Go(func() error {
			if err := timedOut.Load(); err != nil {
				described[i].Condition = snapshotCondition(false, *err)
				return nil
			}
			missing, err := ad.missing(ctx, k)
			if err != nil && !isLastingRefusal(err) {
				timedOut.Store(&err)
			}
			described[i].Condition = snapshotCondition(missing, err)
			return nil
		})
	}
	_ = checks.Wait() // the conditions have the errors
}

func snapshotCondition(missing bool, err error) *volumeapi.Condition {
	switch {
	case err != nil:
		return &volumeapi.Condition{Abnormal: true, Message: "unknown: " + err.Error()}
	case missing:
		return &volumeapi.Condition{Abnormal: true, Lost: true, Message: "lost: the snapshot was removed outside of Holdfast"}
	}
	return &volumeapi.Condition{Message: "the snapshot exists"}
}

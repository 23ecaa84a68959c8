package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
)

// presenceChecks is the number of snapshots that are checked concurrently.
const presenceChecks = 8

// CheckedInventory is like Inventory, and also checks that the data of each ready snapshot exists. With a volume's ID, it returns only
// that volume and its snapshots.
func (ad *Admin) CheckedInventory(ctx context.Context, volume string) (volumeapi.Inventory, error) {
	return ad.inventory(ctx, true, volume)
}

// addSnapshotConditions sets the Condition of the described snapshots. After a timeout, it marks the remaining ones as unknown, because
// each of them would time out too.
func (ad *Admin) addSnapshotConditions(ctx context.Context, list []storedRecord, described []volumeapi.Record) {
	var checks errgroup.Group
	var timedOut atomic.Pointer[error]
	checks.SetLimit(presenceChecks)
	bySource := map[string][]int{} // one listing serves all snapshots of a volume
	for i, k := range list {
		if r := k.record; described[i].ID != "" && r.Kind == record.KindSnapshot && r.State == record.Ready && r.GroupSnapshot == "" {
			source := cmp.Or(r.Origin, &record.Origin{}).Handle
			bySource[source] = append(bySource[source], i)
		}
	}
	for _, group := range bySource {
		checks.Go(func() error {
			var records []*record.Record
			for _, i := range group {
				records = append(records, list[i].record)
			}
			presence := slices.Repeat([]error{*cmp.Or(timedOut.Load(), new(error))}, len(group))
			if presence[0] == nil {
				presence = ad.Backend.Present(ctx, list[group[0]].site, records)
			}
			for n, i := range group {
				missing, err := false, presence[n]
				if errors.Is(err, record.ErrMissing) {
					missing, err = ad.missing(ctx, list[i])
				}
				if err != nil && !isLastingRefusal(err) {
					timedOut.Store(&err)
				}
				described[i].Condition = snapshotCondition(missing, err)
			}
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

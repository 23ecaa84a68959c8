package controller

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// OrphanObserver receives the number of orphans of each kind.
type OrphanObserver interface {
	Orphans(driver storage.Driver, byKind map[string]int)
}

const (
	// orphanScanInterval is the interval between searches. Each search lists every image.
	orphanScanInterval = 6 * time.Hour
	// lostScanInterval is the interval between checks of the lost records, so that the alert clears soon after a deletion or repair.
	lostScanInterval = 5 * time.Minute
	// firstOrphanScanDelay is the longest wait for the first search.
	firstOrphanScanDelay = 10 * time.Minute
)

// census holds the result of the last orphan search.
type census struct {
	mu   sync.Mutex
	last volumeapi.Summary
	lost map[string]lostRecord // the orphans that are Lost, by ID
	// resolved counts the entries that were removed from lost.
	resolved int
	// checkedAll is set if the last search has checked all records of all clusters.
	checkedAll bool
	// noted lists the clusters whose stored list of losses may not be empty.
	noted []storage.ClusterID
}

// Summary returns the result of the last search, without searching.
func (search *OrphanSearch) Summary() volumeapi.Summary {
	search.census.mu.Lock()
	defer search.census.mu.Unlock()
	summary := search.census.last
	summary.Lost, summary.LostKnown, summary.LostResolved = len(search.census.lost), search.census.checkedAll, search.census.resolved
	return summary
}

// WatchOrphans searches periodically until ctx is done. After an incomplete search, it retries with a growing pause. It
// deletes nothing.
func (search *OrphanSearch) WatchOrphans(ctx context.Context) error {
	timer := time.NewTimer(rand.N(firstOrphanScanDelay)) //nolint:gosec // jitter needs no cryptographic randomness
	defer timer.Stop()
	recheck := time.NewTicker(lostScanInterval)
	defer recheck.Stop()
	for retry, complete := lostScanInterval, false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-recheck.C:
			if failedSince := complete && !search.Summary().LostKnown; !failedSince && !search.isAnyLossResolved(ctx) {
				search.refreshLostNotes(ctx)
				continue
			}
		case <-timer.C:
		}
		if found, err := search.Orphans(ctx); err != nil && ctx.Err() == nil {
			search.Log.Warn("cannot search for orphans", logging.KeyDriver, search.Backend.Driver(), logging.KeyError, err)
		} else if len(found.Problems) > 0 {
			search.Log.Warn("the search for orphans was incomplete", logging.KeyDriver, search.Backend.Driver(), logging.KeyError, found.Problems[0])
		}
		if complete = search.Summary().LostKnown; complete {
			timer.Reset(orphanScanInterval)
			retry = lostScanInterval
		} else {
			timer.Reset(retry)
			retry = min(2*retry, orphanScanInterval)
		}
		recheck.Reset(lostScanInterval)
	}
}

// count stores the result of a search.
func (search *OrphanSearch) count(list []volumeapi.Orphan) {
	byKind := map[string]int{}
	for _, kind := range volumeapi.OrphanKinds() {
		byKind[kind] = 0
	}
	for _, o := range list {
		byKind[o.Kind]++
	}
	search.census.mu.Lock()
	search.census.last = volumeapi.Summary{At: search.Now().UTC(), Orphans: byKind}
	search.census.mu.Unlock()
	if search.OrphanCounts != nil {
		search.OrphanCounts.Orphans(search.Backend.Driver(), byKind)
	}
	search.reportLost()
}

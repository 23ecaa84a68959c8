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
func (s *OrphanSearch) Summary() volumeapi.Summary {
	s.census.mu.Lock()
	defer s.census.mu.Unlock()
	summary := s.census.last
	summary.Lost, summary.LostKnown, summary.LostResolved = len(s.census.lost), s.census.checkedAll, s.census.resolved
	return summary
}

// WatchOrphans searches periodically until ctx is done. After an incomplete search, it retries with a growing pause. It
// deletes nothing.
func (s *OrphanSearch) WatchOrphans(ctx context.Context) error {
	timer := time.NewTimer(rand.N(firstOrphanScanDelay)) //nolint:gosec // jitter needs no cryptographic randomness
	defer timer.Stop()
	recheck := time.NewTicker(lostScanInterval)
	defer recheck.Stop()
	for retry, complete := lostScanInterval, false; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-recheck.C:
			if failedSince := complete && !s.Summary().LostKnown; !failedSince && !s.isAnyLossResolved(ctx) {
				s.refreshLostNotes(ctx)
				continue
			}
		case <-timer.C:
		}
		if found, err := s.Orphans(ctx); err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot search for orphans", logging.KeyDriver, s.Backend.Driver(), logging.KeyError, err)
		} else if len(found.Problems) > 0 {
			s.Log.Warn("the search for orphans was incomplete", logging.KeyDriver, s.Backend.Driver(), logging.KeyError, found.Problems[0])
		}
		if complete = s.Summary().LostKnown; complete {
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
func (s *OrphanSearch) count(list []volumeapi.Orphan) {
	byKind := map[string]int{}
	for _, kind := range volumeapi.OrphanKinds() {
		byKind[kind] = 0
	}
	for _, o := range list {
		byKind[o.Kind]++
	}
	s.census.mu.Lock()
	s.census.last = volumeapi.Summary{At: s.Now().UTC(), Orphans: byKind}
	s.census.mu.Unlock()
	if s.OrphanCounts != nil {
		s.OrphanCounts.Orphans(s.Backend.Driver(), byKind)
	}
	s.reportLost()
}

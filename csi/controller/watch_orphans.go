package controller

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

// OrphanObserver receives the number of orphans of each kind.
type OrphanObserver interface {
	Orphans(driver storage.Driver, byKind map[string]int)
}

const (
	// orphanScanInterval is the interval between searches. Each search lists every image.
	orphanScanInterval = 6 * time.Hour
	// lostScanInterval applies while data is known to be missing, so that the alarm ends soon after the volume has been deleted or repaired.
	lostScanInterval = 5 * time.Minute
	// firstOrphanScanDelay is the longest wait for the first search.
	firstOrphanScanDelay = 10 * time.Minute
)

// census holds the result of the last orphan search.
type census struct {
	mu   sync.Mutex
	last volumeapi.Summary
	lost map[string]storage.ClusterID // the orphans that are Lost, by ID
	// reachedAll is set once a search has reached all clusters.
	reachedAll bool
}

// recordLost replaces the lost volumes and snapshots of the searched clusters. Those that are in use stay, and so do those
// of a cluster that could not be reached.
func (c *census) recordLost(searched []*survey, found []orphan, reachedAll bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reachedAll = c.reachedAll || reachedAll
	if c.lost == nil {
		c.lost = map[string]storage.ClusterID{}
	}
	for _, v := range searched {
		maps.DeleteFunc(c.lost, func(id string, cluster storage.ClusterID) bool {
			return cluster == v.site.Entry.ID && !slices.Contains(v.inUse, id)
		})
	}
	for _, o := range found {
		if o.Lost {
			c.lost[o.ID] = o.Cluster
		}
	}
}

func (c *census) forgetLost(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.lost, id)
}

// Summary returns the result of the last search, without searching.
func (s *Server) Summary() volumeapi.Summary {
	s.census.mu.Lock()
	defer s.census.mu.Unlock()
	summary := s.census.last
	summary.Lost, summary.LostKnown = len(s.census.lost), s.census.reachedAll
	return summary
}

// WatchOrphans searches periodically until ctx is done. Until a search has reached all clusters, it retries with a growing pause. It
// deletes nothing.
func (s *Server) WatchOrphans(ctx context.Context) error {
	timer := time.NewTimer(rand.N(firstOrphanScanDelay)) //nolint:gosec // jitter needs no cryptographic randomness
	defer timer.Stop()
	recheck := time.NewTicker(lostScanInterval)
	defer recheck.Stop()
	for retry := lostScanInterval; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-recheck.C:
			if s.Summary().Lost == 0 {
				continue
			}
		case <-timer.C:
		}
		if _, err := s.Orphans(ctx); err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot search for orphans", obs.KeyDriver, s.Backend.Driver(), obs.KeyError, err)
		}
		if s.Summary().LostKnown {
			retry = orphanScanInterval
		}
		timer.Reset(retry)
		retry = min(2*retry, orphanScanInterval)
		recheck.Reset(lostScanInterval)
	}
}

// count stores the result of a search.
func (s *Server) count(list []volumeapi.Orphan) {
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
}

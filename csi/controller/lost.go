package controller

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// LostObserver receives the number of volumes and snapshots whose data is missing. The first call follows a search that has found one,
// or has checked all records.
type LostObserver interface {
	Lost(driver storage.Driver, n int)
}

// UnknownLostObserver is a LostObserver that also learns when no loss is known, but the last search has not checked all records.
type UnknownLostObserver interface {
	LostObserver
	LostUnknown(driver storage.Driver)
}

func (search *OrphanSearch) reportLost() {
	summary := search.Summary()
	known := summary.LostKnown || summary.Lost > 0
	if observer, ok := search.LostCounts.(UnknownLostObserver); ok && !known {
		observer.LostUnknown(search.Backend.Driver())
	} else if search.LostCounts != nil && (known || summary.LostResolved > 0) {
		search.LostCounts.Lost(search.Backend.Driver(), summary.Lost)
	}
}

// lostRecord identifies the record of a volume or snapshot whose data is missing. It has no store, whose connection may be closed before
// the next check.
type lostRecord struct {
	cluster                storage.ClusterID
	kind, key, incarnation string
}

// recordLost replaces the lost volumes and snapshots. It keeps those that the search could not check.
func (c *census) recordLost(searched []*survey, found []orphan, reachedAll bool, removed []storage.ClusterID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lost := map[string]lostRecord{}
	for _, o := range found {
		if o.Lost {
			lost[o.ID] = lostRecord{cluster: o.Cluster, kind: o.kept.record.Kind, key: o.kept.key, incarnation: o.kept.record.Incarnation}
		}
	}
	for id, l := range c.lost {
		unchecked := !slices.Contains(removed, l.cluster)
		if i := slices.IndexFunc(searched, func(v *survey) bool { return v.site.Entry.ID == l.cluster }); i >= 0 {
			unchecked = slices.Contains(searched[i].undecided, id) || slices.Contains(searched[i].records.damagedKeys, l.key)
		}
		if _, again := lost[id]; again || unchecked {
			lost[id] = l
		} else {
			c.resolved++
		}
	}
	isPartial := func(v *survey) bool { return len(v.undecided)+len(v.records.damaged) > 0 }
	c.lost, c.checkedAll = lost, reachedAll && !slices.ContainsFunc(searched, isPartial)
}

func (c *census) recordFailure() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkedAll = false
}

func (c *census) forgetLost(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, ok := c.lost[id]; ok {
		delete(c.lost, id)
		c.resolved++
	}
}

func (c *census) lostByCluster() map[storage.ClusterID][]lostRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	byCluster := map[storage.ClusterID][]lostRecord{}
	for _, l := range c.lost {
		byCluster[l.cluster] = append(byCluster[l.cluster], l)
	}
	return byCluster
}

// removedClusters returns the clusters with a loss that are no longer in the cluster map.
func (search *OrphanSearch) removedClusters() (removed []storage.ClusterID) {
	entries, err := search.Clusters.Clusters()
	for cluster := range search.census.lostByCluster() {
		if err == nil && !slices.ContainsFunc(entries, func(e clustermap.Cluster) bool { return e.ID == cluster }) {
			removed = append(removed, cluster)
		}
	}
	return removed
}

// isAnyLossResolved reports whether a lost volume or snapshot has been deleted or has its data again. It reads only the lost records.
func (search *OrphanSearch) isAnyLossResolved(ctx context.Context) bool {
	if len(search.removedClusters()) > 0 {
		return true
	}
	for cluster, lost := range search.census.lostByCluster() {
		site, err := search.connect(ctx, cluster, nil)
		remaining := lost
		if err == nil {
			remaining, err = search.recheckLost(ctx, site, lost)
		}
		if len(remaining) < len(lost) {
			return true
		}
		if err != nil && ctx.Err() == nil {
			search.Log.Warn("cannot check the volumes whose data is missing", logging.KeyDriver, search.Backend.Driver(), logging.KeyError, err)
		}
	}
	return false
}

// recheckLost returns the records that are still lost, including those that cannot be checked.
func (search *OrphanSearch) recheckLost(
	ctx context.Context, site clustermap.Site, lost []lostRecord,
) (remaining []lostRecord, failed error) {
	var read []lostRecord
	var records []*record.Record
	for _, l := range lost {
		switch r, err := search.storeFor(site, l.kind).Read(ctx, l.key); {
		case errors.Is(err, fault.NotFound) || err == nil && r.Incarnation != l.incarnation:
		case err != nil:
			remaining, failed = append(remaining, l), err
		default:
			read, records = append(read, l), append(records, r)
		}
	}
	for i, presence := range search.Backend.Present(ctx, site, records) {
		if presence != nil {
			remaining = append(remaining, read[i])
		}
		if presence != nil && !errors.Is(presence, record.ErrMissing) {
			failed = presence
		}
	}
	return remaining, failed
}

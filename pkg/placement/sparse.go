package placement

import (
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// A pool is sparse (empty or nearly empty) if its current size says little about its future data. The fractions below refer to one copy of
// the pool.
const (
	// lightPart is a threshold for sparse pools. A pool is sparse if its size is at most this fraction of an OSD's average load.
	lightPart = 0.002
	// sparsePart and sparsePGPart are an alternative criterion. A pool is also sparse if it fills at most sparsePart of its smallest OSD,
	// and its largest shard fills at most sparsePGPart of that OSD.
	sparsePart   = 0.05
	sparsePGPart = 0.01
	// objectBytes is the minimum size assumed for an object. Ceph reports the size of omaps only after a deep scrub.
	objectBytes = 4096
)

// findSparse finds the sparse pools and sets the load of each shard. Normally, shards of sparse pools have no load. There are two special
// cases. If all pools are sparse, every shard has a load of 1. If non-sparse pools exist but contain no bytes, only their shards have a
// load of 1.
func (w *world) findSparse() {
	w.countBytes()
	osds := 0
	for _, o := range w.osds {
		if o.weight > 0 {
			osds++
		}
	}
	meanLoad := float64(w.totalBytes()) / float64(max(1, osds))
	for _, p := range w.pools {
		p.sparse = w.isSparse(p, meanLoad)
	}
	all := w.allSparse()
	w.sizesKnown = !w.countsShards || all
	w.countsShards = !slices.ContainsFunc(w.pgs, func(p pg) bool { return p.bytes > 0 && !p.pool.sparse })
	for _, p := range w.pools {
		p.light = p.sparse && !all
	}
	for i := range w.pgs {
		if p := &w.pgs[i]; p.pool.light {
			p.size = 0
		} else if w.countsShards {
			p.size = 1
		}
	}
	w.sum()
}

// isSparse reports whether a pool is empty or nearly empty. A pool with a PG of unknown size is never sparse.
func (w *world) isSparse(p *pool, meanLoad float64) bool {
	var held, largest float64
	for i := p.first; i < p.end; i++ {
		stat, known := w.PGs[osdmap.PG{Pool: p.ID, Seed: w.pgs[i].seed}]
		if !known {
			return false
		}
		size := max(float64(w.pgs[i].bytes), float64(stat.Objects)*objectBytes)
		held, largest = held+size, max(largest, size)
	}
	smallest := math.Inf(1)
	for o := range w.osds {
		if p.reaches(w, o) {
			smallest = min(smallest, w.osds[o].size*(1<<40))
		}
	}
	return held <= lightPart*meanLoad || held <= sparsePart*smallest && largest <= sparsePGPart*smallest
}

// isEmpty reports whether a PG of a sparse pool is known to have no objects and no omap.
func (w *world) isEmpty(p *pg) bool { return p.pool.sparse && w.PGs[p.id()] == PGStat{} }

// countBytes sets the load of every shard to its size in bytes, or to 1 if all PGs are empty. Planning waves needs this, because the data
// in sparse pools takes up space too.
func (w *world) countBytes() {
	w.countsShards = w.totalBytes() == 0
	for i := range w.pgs {
		p := &w.pgs[i]
		p.size = p.bytes
		if w.countsShards {
			p.size = 1
		}
	}
	w.sum()
}

// totalBytes returns the total size of all shards that have an OSD.
func (w *world) totalBytes() (total int64) {
	for i := range w.pgs {
		p := &w.pgs[i]
		total += p.bytes * int64(int(p.n)-holes(w.places(p)))
	}
	return total
}

func (w *world) allSparse() bool {
	return !slices.ContainsFunc(w.pools, func(p *pool) bool { return !p.sparse })
}

// balanceSparse plans for a nearly empty cluster. The plan's figures assume that all PGs will grow equally.
func (w *world) balanceSparse(r *Balance, o BalanceOptions) {
	r.UsableBefore = w.usable()
	for _, g := range w.groups() {
		g.evict()
	}
	w.resetRemovedOSDPGs()
	r.LimitedBy = "the pools are nearly empty: each is spread by the OSDs' weights, as evenly as its rule and whole PGs allow"
	if cut := w.spreadSparse(o.MaxMoves > 0, int64(o.MaxMoves)); cut {
		r.LimitedBy = "the number of moves allowed"
	}
	w.sum()
	r.UsableAfter = w.usable()
	for _, g := range w.groups() {
		r.Bound = min(r.Bound, max(g.usableFraction(), g.usableFractionAt(min(1, g.mean()/g.lowest(g.newBound())))))
	}
}

// leastForSparse returns the minimum moves needed to reach the planned number of sparse-pool shards on each OSD.
func (w *world) leastForSparse() (shards, bytes int64) {
	for _, p := range w.pools {
		if !p.sparse {
			continue
		}
		gain, smallest := map[int32]int64{}, int64(math.MaxInt64)
		for i := p.first; i < p.end; i++ {
			q := &w.pgs[i]
			smallest = min(smallest, q.bytes)
			for place, o := range w.places(q) {
				gain[o]++
				gain[w.oldPlaces(q)[place]]--
			}
		}
		for o, n := range gain {
			if o != none && n > 0 {
				shards, bytes = shards+n, bytes+n*smallest
			}
		}
	}
	return shards, bytes
}

// isNearFull reports whether an OSD's disk is filled to the nearfull ratio.
func (w *world) isNearFull(o int32) bool {
	disk, ratio := w.Disks[crush.ItemID(o)], w.OSDs.Ratios.NearFull
	return disk.Size > 0 && ratio > 0 && float64(disk.Used) >= ratio*float64(disk.Size)
}

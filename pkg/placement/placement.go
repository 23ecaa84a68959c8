// Package placement decides where data should be. It computes how full the OSDs are, how balanced they could be at best, and which upmaps
// get there with the least data movement.
//
// Invariant: a plan never puts a placement group where its pool's rule does not allow it.
//
// The package is pure, so the same input gives the same plan. It must not import os, net or any source of time or randomness.
//
// Its subfolders compute CRUSH mappings, and read OSD maps.
package placement

import (
	"math"
	"runtime"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Cluster is the input of a plan.
type Cluster struct {
	OSDs  *osdmap.Map
	Crush *crush.Map
	// PGs has the size of each PG. If it is nil, every shard counts the same. A PG that is missing from the map is unknown, not empty: see
	// UnknownPGs.
	PGs map[osdmap.PG]PGStat
	// Disks holds the OSDs' sizes, keyed by ID. It need not include all OSDs.
	Disks map[crush.ItemID]Disk
}

// PGStat is the size of one PG, before replication or erasure coding.
type PGStat struct {
	Bytes   int64
	Objects int64
}

// Disk is one OSD's space in bytes, all metadata included.
type Disk struct{ Size, Used int64 }

// none marks an empty position.
const none = int32(osdmap.None)

// world holds a cluster prepared for planning, with all PGs mapped and the loads summed. A shard is one copy or chunk of a PG, and a place
// is the OSD that holds a shard. The places of all PGs are stored in flat slices: PG i has pgs[i].n places, starting at index pgs[i].at.
type world struct {
	Cluster
	mapper       *osdmap.Mapper
	table        *osdmap.Table
	byPool       map[int64]*pool
	pools        []*pool
	pgs          []pg
	base         []int32 // the input of upmap pairs: CRUSH's result, or pg_upmap
	old          []int32 // where the shards are now
	cur          []int32 // where the plan puts the shards
	osds         []osd
	countsShards bool // all shards count the same: their sizes are unknown, or all pools are nearly empty
	sizesKnown   bool // the PG sizes are known
}

type pool struct {
	*osdmap.Pool
	rule       *rule
	number     int // the pool's index in the OSD map
	first, end int // the index range of the pool's PGs
	positional bool
	// A sparse pool is nearly empty, and is balanced by shard count instead of bytes: see findSparse.
	sparse bool
	// light is true for a nearly empty pool if other pools contain more data. The shards of such a pool count as size 0.
	light bool
}

type pg struct {
	pool *pool
	seed uint32
	at   int32
	n    int16
	// A frozen PG must not move, because it violates the rule, or because Ceph ignores or cancels its upmaps.
	frozen bool
	size   int64 // the load of one shard: its size in bytes, or 1 or 0 (see findSparse)
	bytes  int64 // the size of one shard
}

type osd struct {
	weight           float64 // CRUSH weight times reweight; 0 if it must hold no data
	size             float64 // the disk size in TiB, if it is known and differs from the weight; else the weight
	acceptsShards    bool    // the OSD is up and in, so it may receive shards
	load             int64   // the total size of the OSD's shards
	backfillFullLoad int64   // the load at which the OSD refuses backfill
	nearFullLoad     int64   // the load at which Ceph warns
}

func (p *pg) id() osdmap.PG { return osdmap.PG{Pool: p.pool.ID, Seed: p.seed} }

// places returns the planned OSDs of a PG.
func (w *world) places(p *pg) []int32 { return w.cur[p.at : int(p.at)+int(p.n)] }

func (w *world) oldPlaces(p *pg) []int32 { return w.old[p.at : int(p.at)+int(p.n)] }

func (w *world) basePlaces(p *pg) []int32 { return w.base[p.at : int(p.at)+int(p.n)] }

// newWorld maps all PGs of a cluster.
func newWorld(c Cluster) (*world, error) {
	return makeWorld(c, func() (*osdmap.Table, error) { return osdmap.NewTable(c.OSDs, c.Crush, false) })
}

// newWorldToChange is like newWorld, but also traces the mappings, which remapAfter needs.
func newWorldToChange(c Cluster) (*world, error) {
	return makeWorld(c, func() (*osdmap.Table, error) { return osdmap.NewTable(c.OSDs, c.Crush, true) })
}

// remapAfter maps the cluster after a change, recomputing only the PGs that the change can affect.
func (w *world) remapAfter(c Cluster) (*world, error) {
	return makeWorld(c, func() (*osdmap.Table, error) { return w.table.After(c.OSDs, c.Crush) })
}

func makeWorld(c Cluster, tabulate func() (*osdmap.Table, error)) (*world, error) {
	if len(c.OSDs.Pools) == 0 {
		return nil, fault.New(fault.Precondition, "the OSD map has no pools: there is nothing to place")
	}
	table, err := tabulate()
	if err != nil {
		return nil, err
	}
	w := &world{Cluster: c, mapper: table.Mapper(), table: table, byPool: map[int64]*pool{}}
	w.setWeights()
	w.measure()
	stats := c.estimate()
	at := int32(0)
	for i := range c.OSDs.Pools {
		p := &pool{Pool: &c.OSDs.Pools[i], number: i, first: len(w.pgs)}
		if p.rule, err = w.compile(p.Pool); err != nil {
			return nil, err
		}
		p.positional = p.Erasure() || len(p.rule.blocks) > 1
		shards := int64(c.OSDs.DataShards(p.Pool))
		for seed, stat := range stats[p.ID] {
			w.pgs = append(w.pgs, pg{pool: p, seed: uint32(seed), at: at, n: int16(p.Size), bytes: (stat.Bytes + shards - 1) / shards})
			at += int32(p.Size)
		}
		p.end = len(w.pgs)
		w.pools, w.byPool[p.ID] = append(w.pools, p), p
	}
	w.base, w.cur = make([]int32, at), make([]int32, at)
	w.mapAll()
	w.old = slices.Clone(w.cur)
	w.findSparse()
	w.setLoadLimits()
	return w, nil
}

// setLoadLimits sets each OSD's maximum load from the backfillfull and nearfull ratios of its disk, if the disk size is known. An OSD may
// always keep its current load.
func (w *world) setLoadLimits() {
	loads := w.loadsOf(w.old)
	for i := range w.osds {
		o := &w.osds[i]
		o.backfillFullLoad, o.nearFullLoad = unlimited, unlimited
		disk, known := w.Disks[crush.ItemID(i)]
		if !known || disk.Size <= 0 || w.countsShards {
			continue
		}
		o.backfillFullLoad = loadAtRatio(disk, w.OSDs.Ratios.BackfillFull, loads[i])
		o.nearFullLoad = min(o.backfillFullLoad, loadAtRatio(disk, w.OSDs.Ratios.NearFull, loads[i]))
	}
}

// loadsOf returns the load of each OSD for a placement.
func (w *world) loadsOf(places []int32) []int64 {
	loads := make([]int64, len(w.osds))
	for i := range w.pgs {
		p := &w.pgs[i]
		for _, o := range places[p.at : int(p.at)+int(p.n)] {
			if w.isOSD(o) {
				loads[o] += p.size
			}
		}
	}
	return loads
}

// setWeights sets each OSD's weight: its CRUSH weight times its reweight.
func (w *world) setWeights() {
	w.osds = make([]osd, max(len(w.OSDs.OSDs), w.Crush.MaxDevices()))
	for _, b := range w.Crush.Buckets {
		if b == nil || b.Class != "" {
			continue
		}
		for i, item := range b.Items {
			if item < 0 || int(item) >= len(w.OSDs.OSDs) || !w.OSDs.OSDs[item].Exists {
				continue
			}
			o := w.OSDs.OSDs[item]
			w.osds[item].weight = float64(b.Weights[i]) / float64(crush.One) * float64(o.Weight) / float64(crush.One)
			w.osds[item].acceptsShards = o.Up && w.osds[item].weight > 0
		}
	}
}

// weightError is the relative tolerance for treating a weight as equal to the disk size. A tolerance is needed because Ceph's initial
// weight includes the space that the store itself uses.
const weightError = 0.05

// measure records the sizes of disks whose weight differs from their size. Plans are based on the weights, which express where the
// administrator wants the data. Capacity figures are based on the sizes.
func (w *world) measure() {
	for i := range w.osds {
		o := &w.osds[i]
		o.size = o.weight
		if tib := float64(w.Disks[crush.ItemID(i)].Size) / (1 << 40); tib > 0 && o.weight > 0 && math.Abs(tib-o.weight) > weightError*tib {
			o.size = tib
		}
	}
}

// mapAll fills the base and cur fields for all PGs.
func (w *world) mapAll() {
	parts := runtime.GOMAXPROCS(0)
	var wait sync.WaitGroup
	for part := range parts {
		wait.Go(func() {
			var scratch []crush.ItemID
			for i := part * len(w.pgs) / parts; i < (part+1)*len(w.pgs)/parts; i++ {
				p := &w.pgs[i]
				scratch = w.table.Raw(scratch[:0], p.pool.number, p.seed)
				w.mapOne(p, scratch)
			}
		})
	}
	wait.Wait()
}

// mapOne stores CRUSH's result for a PG in world.base and world.cur.
func (w *world) mapOne(p *pg, raw []crush.ItemID) {
	base, open := w.mapper.Base(raw, p.id())
	fill(w.basePlaces(p), base)
	if open {
		w.mapper.ApplyPairs(base, w.OSDs.UpmapItems[p.id()])
	}
	fill(w.places(p), base)
	if w.hasGap(p) || !p.pool.rule.isSatisfiedBy(w.places(p)) && p.pool.rule.isSatisfiedBy(w.basePlaces(p)) {
		copy(w.places(p), w.basePlaces(p)) // monitors cancel such upmaps
	}
	p.frozen = !open || w.hasGap(p) || p.pool.Merging(p.seed) || len(base) > int(p.n) || !p.pool.rule.isSatisfiedBy(w.places(p))
}

// hasGap reports whether CRUSH leaves a position of an erasure-coded PG empty. Monitors cancel all upmaps of such a PG, because the gap is
// in no bucket (verify_upmap, check_pg_upmaps). Replicated PGs are compacted and have no gaps.
func (w *world) hasGap(p *pg) bool {
	return p.pool.Erasure() && slices.Contains(w.basePlaces(p), none)
}

// fill copies a mapping into a slice of places, and marks the remaining positions as empty.
func fill(to []int32, from []crush.ItemID) {
	for i := range to {
		to[i] = none
		if i < len(from) {
			to[i] = int32(from[i])
		}
	}
}

// sum recomputes the loads of the planned placement.
func (w *world) sum() {
	for i, load := range w.loadsOf(w.cur) {
		w.osds[i].load = load
	}
}

// isOSD reports whether o is a valid OSD, and not a hole or an invalid ID from a pg_upmap.
func (w *world) isOSD(o int32) bool { return o >= 0 && int(o) < len(w.osds) }

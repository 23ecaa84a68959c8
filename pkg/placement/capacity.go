package placement

import (
	"math"
	"math/bits"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Footprint describes how writes to each pool are distributed across the OSDs. It is valid until the OSD map changes.
//
// Ceph's MAX AVAIL assumes that OSDs get data in proportion to their weights. That is wrong if a rule or upmaps prevent it: three copies on
// hosts of 300, 100 and 100 GiB hold 95 GiB, and Ceph reports 158.
type Footprint struct {
	shares  map[int64][]float64 // by pool and OSD: the bytes that the OSD stores for each byte written to the pool
	weights []float64           // by OSD, in bytes
	full    float64
}

// Footprint maps all PGs. It needs only the OSD map and the CRUSH map.
func (c Cluster) Footprint() (*Footprint, error) {
	f := &Footprint{shares: map[int64][]float64{}, full: c.OSDs.Ratios.Full}
	if f.full <= 0 {
		f.full = osdmap.DefaultRatios().Full
	}
	if len(c.OSDs.Pools) == 0 {
		return f, nil
	}
	w, err := newWorld(Cluster{OSDs: c.OSDs, Crush: c.Crush})
	if err != nil {
		return nil, err
	}
	for _, p := range w.pools {
		f.shares[p.ID] = w.shares(p, w.cur)
	}
	for _, o := range w.osds {
		f.weights = append(f.weights, o.weight*(1<<40))
	}
	return f, nil
}

// Available returns how much can still be written to a pool, before replication, until one of its OSDs is full. The caller passes the OSDs'
// disks and the amount of data stored in each pool. If an OSD's disk is unknown, its usage is estimated from its weight and the stored
// data, and the second result is false.
func (f *Footprint) Available(pool int64, disks map[crush.ItemID]Disk, stored map[int64]storage.Bytes) (_ storage.Bytes, measured bool) {
	least, measured := math.Inf(1), true
	for o, share := range f.shares[pool] {
		if share == 0 {
			continue
		}
		disk := disks[crush.ItemID(o)]
		size, used := float64(disk.Size), float64(disk.Used)
		if disk.Size <= 0 {
			size, used, measured = f.weights[o], 0, false
			for id, shares := range f.shares {
				used += float64(stored[id]) * shares[o]
			}
		}
		least = min(least, max(0, f.full*size-used)/share)
	}
	if math.IsInf(least, 1) { // no PG has an OSD
		return 0, measured
	}
	return storage.Bytes(least), measured
}

// Has reports whether the pool existed when the footprint was computed.
func (f *Footprint) Has(pool int64) bool { return f.shares[pool] != nil }

// AvailableForNewPool returns the maximum capacity of a new pool with the replication that CopiesFor chooses. The hosts parameter lists the
// disks of each host.
func (f *Footprint) AvailableForNewPool(hosts [][]Disk) storage.Bytes {
	var counts []int
	var low, high float64
	for _, disks := range hosts {
		counts = append(counts, len(disks))
		for _, d := range disks {
			high += float64(d.Size)
		}
	}
	copies := CopiesFor(counts)
	onHost := map[Spread]int{OverOSDs: copies.Size, OverTwoHosts: 2, OverHosts: 1}[copies.Spread]
	for high-low > 0.5+high*1e-12 {
		try, fits := (low+high)/2, 0.0
		for _, disks := range hosts {
			host := 0.0
			for _, d := range disks {
				host += min(try, max(0, f.full*float64(d.Size)-float64(d.Used)))
			}
			fits += min(host, try*float64(onHost))
		}
		if fits >= try*float64(copies.Size)*(1-1e-12) {
			low = try
		} else {
			high = try
		}
	}
	return storage.Bytes(math.Round(low))
}

// shares returns the bytes that each OSD stores per byte written to the pool, for the given placement.
func (w *world) shares(p *pool, places []int32) []float64 {
	shares := make([]float64, len(w.osds))
	hashes := uint32(1) << bits.Len32(p.PGs-1)
	for i := p.first; i < p.end; i++ {
		q := &w.pgs[i]
		part := 1 / float64(hashes) / float64(w.OSDs.DataShards(p.Pool))
		if q.seed < hashes/2 && q.seed+hashes/2 >= p.PGs { // pg_num is not a power of two, and this PG has not been split (ceph_stable_mod)
			part *= 2
		}
		for _, o := range places[q.at : int(q.at)+int(q.n)] {
			if w.isOSD(o) {
				shares[o] += part
			}
		}
	}
	return shares
}

// pinnedGain is the factor by which a plan must increase a pool's capacity for the pool to count as pinned.
const pinnedGain = 1.1

// pinned lists the pools whose existing upmaps waste capacity that the plan recovers.
func (w *world) pinned() (names []string) {
	peak := func(p *pool, places []int32) (most float64) {
		for o, share := range w.shares(p, places) {
			if weight := w.osds[o].weight; weight > 0 {
				most = max(most, share/weight)
			}
		}
		return most
	}
	for _, p := range w.pools {
		upmapped := slices.ContainsFunc(w.pgs[p.first:p.end], func(q pg) bool { return len(w.OSDs.UpmapItems[q.id()]) > 0 })
		if upmapped && peak(p, w.old) > pinnedGain*peak(p, w.cur) {
			names = append(names, p.Name)
		}
	}
	return names
}

package placement

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// HasOnlyMetadata reports whether a pool has no data of users. applications are those of Ceph: rbd, cephfs, rgw.
func HasOnlyMetadata(pool string, applications ...string) bool {
	switch {
	case strings.HasPrefix(pool, ".") || OfManager(pool):
		return true
	case slices.Contains(applications, "rgw"):
		return !strings.HasSuffix(pool, ".data")
	case slices.Contains(applications, "cephfs"):
		return strings.HasSuffix(pool, "meta") || strings.HasSuffix(pool, "metadata")
	}
	return false
}

// capacities predicts the figures of the status before and after a change: the stored data, plus what the pool with the most data can
// still take. Both are 0 if there is no such pool, or if the usage of the disks is unknown. If there are several hosts, it also
// returns the one that is full first afterwards.
func capacities(was, w *world) (before, after storage.Bytes, fullestHost string) {
	stored, total := map[int64]float64{}, 0.0
	for pg, stat := range was.PGs {
		stored[pg.Pool], total = stored[pg.Pool]+float64(stat.Bytes), total+float64(stat.Bytes)
	}
	candidates := slices.DeleteFunc(slices.Clone(was.pools), func(p *pool) bool { return HasOnlyMetadata(p.Name, p.Application) })
	if len(candidates) == 0 || len(was.Disks) == 0 {
		return 0, 0, ""
	}
	main := slices.MinFunc(candidates, func(a, b *pool) int {
		return cmp.Or(cmp.Compare(stored[b.ID], stored[a.ID]), cmp.Compare(a.Name, b.Name))
	}).ID
	// An OSD keeps the space that its data does not explain, and a new one needs as much as the most frugal one.
	overheads, least := map[int]float64{}, math.Inf(1)
	for o, data := range was.dataOfOSDs(stored) {
		if disk := was.Disks[crush.ItemID(o)]; disk.Size > 0 {
			overheads[o] = float64(disk.Used) - data
			least = min(least, max(0, overheads[o]))
		}
	}
	capacity := func(w *world) (storage.Bytes, string) {
		free, data := math.Inf(1), w.dataOfOSDs(stored)
		rooms, shares := map[string]float64{}, map[string]float64{} // by host
		for o, share := range w.shares(w.byPool[main], w.cur) {
			overhead, isKnown := overheads[o]
			if !isKnown {
				overhead = least
			}
			size := cmp.Or(float64(w.Disks[crush.ItemID(o)].Size), w.osds[o].weight*(1<<40))
			room := max(0, cmp.Or(w.OSDs.Ratios.Full, osdmap.DefaultRatios().Full)*size-overhead-data[o])
			if share > 0 {
				free = min(free, room/share)
			}
			if w.osds[o].weight > 0 {
				host := w.HostName(o)
				rooms[host], shares[host] = rooms[host]+room, shares[host]+share
			}
		}
		if math.IsInf(free, 1) {
			return 0, ""
		}
		return storage.Bytes(total + free), firstToFill(rooms, shares)
	}
	before, _ = capacity(was)
	after, fullestHost = capacity(w)
	return before, after, fullestHost
}

// firstToFill returns the host with the least free space for its share of the writes, or "" unless several hosts get writes.
func firstToFill(rooms, shares map[string]float64) string {
	maps.DeleteFunc(shares, func(_ string, share float64) bool { return share == 0 })
	if len(shares) < 2 {
		return ""
	}
	hosts := slices.Sorted(maps.Keys(shares))
	return slices.MinFunc(hosts, func(a, b string) int { return cmp.Compare(rooms[a]/shares[a], rooms[b]/shares[b]) })
}

// dataOfOSDs distributes the bytes of each pool as the present placement does.
func (w *world) dataOfOSDs(stored map[int64]float64) []float64 {
	data := make([]float64, len(w.osds))
	for _, p := range w.pools {
		for o, share := range w.shares(p, w.cur) {
			data[o] += share * stored[p.ID]
		}
	}
	return data
}

package cluster

import (
	"context"
	"reflect"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/dumps"
	"github.com/holdfast-storage/holdfast/pkg/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// proposalCacheTTL is how long proposals are cached. They must expire even if the OSD map is unchanged, because the number of bytes that
// they would copy keeps changing.
const proposalCacheTTL = 15 * time.Second

// Copies describes where the pools' copies are, according to the OSD map and the CRUSH map.
type Copies struct {
	// Err is why some or all other fields are empty.
	Err error
	// Raises are the pools that could have more copies.
	Raises    []placement.Raise
	Hosts     map[int]string // by OSD
	Footprint *placement.Footprint
	OnHost    map[int64]int // by pool: the highest number of a PG's copies on one host
	OnDisk    map[int64]int // by pool: the highest number of a PG's copies on one physical disk
	// Domains maps a host to the widest bucket, such as "zone a", that has at most one copy of any PG. It omits hosts that are alone in it.
	Domains map[string]string

	at    time.Time
	epoch int
}

// copies computes the placement of every PG, unless the cached result is still valid.
func (o *Observer) copies(ctx context.Context, c ceph.Cluster, s Snapshot) Copies {
	last := o.last.Copies
	constant := o.Propose == nil && o.SharedDisks == nil && last.Err == nil && reflect.DeepEqual(s.Disks, o.last.Disks)
	if !last.at.IsZero() && last.epoch == s.OSDMap.Epoch && (constant || time.Since(last.at) < proposalCacheTTL) {
		return last
	}
	maps, err := dumps.Maps(ctx, c)
	if err != nil {
		return Copies{Err: err}
	}
	found := Copies{at: time.Now(), epoch: s.OSDMap.Epoch, Hosts: map[int]string{}}
	for osd := range maps.OSDs.OSDs {
		if host := maps.Crush.Holder(crush.ItemID(osd)); host != nil {
			found.Hosts[osd] = host.Name
		}
	}
	if o.Propose != nil {
		if found.Raises, found.Err = possibleRaises(maps, s.Pools); len(found.Raises) > 0 {
			found.Raises = o.Propose(ctx, found.Raises)
		}
	}
	if found.Err == nil {
		found.OnHost, found.Err = maps.MostOnHost()
	}
	if found.Err == nil && len(s.Disks) > 0 {
		found.OnDisk, found.Err = maps.MostTogether(func(osd int) string { return s.Disks[osd] })
	}
	if found.Err == nil {
		found.Domains, found.Err = sharedDomains(maps, found.Hosts)
	}
	if found.Err == nil {
		found.Footprint, found.Err = maps.Footprint()
	}
	return found
}

// possibleRaises assumes PGs of equal size, because only the manager knows each PG's size and it may be down.
func possibleRaises(maps placement.Cluster, pools []ceph.PoolInfo) ([]placement.Raise, error) {
	maps.PGs = map[osdmap.PG]placement.PGStat{}
	for _, pool := range pools {
		for seed := range uint32(pool.PGs) {
			maps.PGs[osdmap.PG{Pool: pool.ID, Seed: seed}] = placement.PGStat{Bytes: int64(pool.Stored) / int64(pool.PGs)}
		}
	}
	return maps.Raises()
}

// maxCopiesOnDisk returns the highest number of copies that any PG in the pool has on a single physical disk. If the placement is unknown,
// it assumes the worst case.
func (s Snapshot) maxCopiesOnDisk(pool int64, size int) int {
	if most, known := s.Copies.OnDisk[pool]; known {
		return most
	}
	return min(size, len(s.Disks))
}

package admin

import (
	"context"
	"errors"
	"reflect"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// proposalCacheTTL is how long proposals are cached. They must expire even if the OSD map is unchanged, because the number of bytes that
// they would copy keeps changing.
const proposalCacheTTL = 15 * time.Second

// Copies describes where the pools' copies are, according to the OSD map and the CRUSH map.
type Copies struct {
	// Err explains why some or all of the other fields are empty.
	Err error
	// Raises lists the pools whose number of copies could be increased.
	Raises    []placement.Raise
	Automatic []string       // the pools with automatic replication
	Hosts     map[int]string // each OSD's host, keyed by OSD ID
	Footprint *placement.Footprint
	OnHost    map[int64]int // by pool: the highest number of a PG's copies on one host
	OnDisk    map[int64]int // by pool: the highest number of a PG's copies on one physical disk
	// Weightless lists the OSDs that are up and in, but get no data because their CRUSH weight is 0.
	Weightless []int
	// HostSpares describes, by pool, how many hosts can fail.
	HostSpares map[int64]placement.HostSpare
	// Domains maps a host to the widest bucket, such as "zone a", that has at most one copy of any PG. It omits a host that is the only one
	// in its bucket.
	Domains map[string]string
	// SharedNodes lists the nodes that run several CRUSH hosts, if that puts more copies on one node than a pool's rule allows.
	SharedNodes []string
	portable    bool // see health.Facts

	at    time.Time
	epoch int
}

// copies computes the placement of every PG, unless the cached result is still valid.
func (o *Observer) copies(ctx context.Context, c ceph.Cluster, s Snapshot) Copies {
	last := o.last.Copies
	unchanged := !last.at.IsZero() && last.epoch == s.OSDMap.Epoch && reflect.DeepEqual(s.Disks, o.last.Disks)
	if unchanged && (o.Propose == nil && last.Err == nil || time.Since(last.at) < proposalCacheTTL) {
		return last
	}
	maps, err := survey.ReadMaps(ctx, c)
	if err != nil {
		return Copies{Err: err, portable: last.portable}
	}
	found := Copies{at: time.Now(), epoch: s.OSDMap.Epoch, Hosts: map[int]string{}}
	for osd := range maps.OSDs.OSDs {
		if host := maps.Crush.Holder(crush.ItemID(osd)); host != nil {
			found.Hosts[osd], found.portable = host.Name, found.portable || IsClaimHost(host.Name)
		}
	}
	for _, osd := range maps.Weightless() {
		found.Weightless = append(found.Weightless, int(osd.ID))
	}
	for i := range maps.OSDs.Pools {
		if p := &maps.OSDs.Pools[i]; placement.Follows(p) {
			found.Automatic = append(found.Automatic, p.Name)
		}
	}
	if o.Propose != nil {
		if found.Raises, found.Err = possibleRaises(ctx, c, maps, s, o.ListsNewOSDs != nil && o.ListsNewOSDs()); len(found.Raises) > 0 {
			found.Raises = o.Propose(ctx, found.Raises)
		}
	}
	if found.Err == nil {
		found.OnHost, found.Err = maps.MostOnHost()
	}
	if found.Err == nil {
		found.HostSpares, found.Err = maps.HostSpares(maps.HostName)
	}
	if found.Err == nil && len(s.Disks) > 0 {
		found.OnDisk, found.Err = maps.MostTogether(func(osd int) string { return s.Disks[osd] })
	}
	if found.Err == nil {
		found.Domains, found.Err = sharedDomains(maps, found.Hosts)
	}
	if found.Err == nil {
		found.Err = found.useRealNodes(ctx, c, maps)
	}
	if found.Err == nil {
		found.Footprint, found.Err = maps.Footprint()
	}
	return found
}

// possibleRaises returns the pools that could have more copies, including those on new OSDs. It assumes PGs of equal size, because only the
// manager knows each PG's size, and the manager may be down.
func possibleRaises(ctx context.Context, c ceph.Cluster, maps placement.Cluster, s Snapshot, listsNewOSDs bool) ([]placement.Raise, error) {
	var fresh []placement.NewOSD
	ids, err := NewOSDs(ctx, c) // it also records the OSDs in use
	if listsNewOSDs {
		if err == nil {
			err = publishNewOSDs(ctx, c, maps, ids, s.Usage)
		}
		// An observer with fewer caps than the administrator relies on the list of another machine. Without weightless OSDs, the
		// result does not depend on the list.
		if err != nil && !errors.Is(err, fault.Denied) && len(maps.Weightless()) > 0 {
			return nil, err
		}
		if fresh, err = survey.NewOSDs(ctx, c, maps); err != nil {
			return nil, err
		}
	}
	maps.PGs = map[osdmap.PG]placement.PGStat{}
	for _, pool := range s.Pools {
		for seed := range uint32(pool.PGs) {
			maps.PGs[osdmap.PG{Pool: pool.ID, Seed: seed}] = placement.PGStat{Bytes: int64(pool.Stored) / int64(pool.PGs)}
		}
	}
	return maps.RaisesWith(fresh)
}

// maxCopiesOnDisk returns the highest number of copies that any PG in the pool has on a single physical disk. If the placement is unknown,
// it assumes the worst case.
func (s Snapshot) maxCopiesOnDisk(pool int64, size int) int {
	if most, known := s.Copies.OnDisk[pool]; known {
		return most
	}
	return min(size, len(s.Disks))
}

// HostTolerance is the number of further machines (CRUSH hosts) that can fail now.
type HostTolerance = health.HostTolerance

// HostTolerance returns how many machines can fail, according to the actual placement and the OSDs that are up. It does not consider the
// monitors.
func (s Snapshot) HostTolerance() HostTolerance {
	if s.Copies.Err != nil {
		return HostTolerance{}
	}
	return s.Facts(health.ProbeOmitted).HostTolerance()
}

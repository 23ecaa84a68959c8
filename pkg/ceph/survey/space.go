package survey

import (
	"context"
	"fmt"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Space caches the placement.Footprint of one cluster's pools until the cluster's OSD map changes. The zero value is ready to use.
type Space struct {
	mu        sync.Mutex
	epoch     int
	footprint *placement.Footprint
}

// Footprint returns the footprint of the pools. The epoch parameter is the epoch of the cluster's OSD map.
func (s *Space) Footprint(ctx context.Context, c ceph.Cluster, epoch int) (*placement.Footprint, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.footprint != nil && s.epoch == epoch {
		return s.footprint, nil
	}
	now, err := ReadMaps(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("read the cluster maps: %w", err)
	}
	f, err := now.Footprint()
	if err != nil {
		return nil, fmt.Errorf("map the PGs: %w", err)
	}
	s.epoch, s.footprint = epoch, f
	return f, nil
}

// withoutDownOSDs corrects a pool's STORED. Ceph adds up the last reports of all OSDs, but divides by the copies that are up
// (PGMapDigest::dump_object_stat_sum), so the figure doubles when one of two OSDs stops. PGs without any copy keep their last state.
func withoutDownOSDs(p ceph.PoolInfo, usage map[int]Usage) storage.Bytes {
	var up, all float64
	for _, u := range usage {
		all += float64(u.Stored[p.ID])
		if !u.IsDown {
			up += float64(u.Stored[p.ID])
		}
	}
	if up == 0 {
		return p.Stored
	}
	return storage.Bytes(float64(p.Stored) * max(up/all, 1/float64(max(p.Size, 1))))
}

// Correct corrects the figures of pools as Ceph has reported them. It replaces MAX AVAIL with the amount of data that the pool's OSDs can
// still accept, unless the footprint is nil. If the usage of one of those OSDs is unknown, that amount is only an estimate, so Correct
// keeps Ceph's figure if that is lower.
func Correct(pools []ceph.PoolInfo, f *placement.Footprint, usage map[int]Usage) {
	disks, stored := map[crush.ItemID]placement.Disk{}, map[int64]storage.Bytes{}
	for id, u := range usage {
		disks[crush.ItemID(id)] = u.Disk()
	}
	for i, p := range pools {
		pools[i].Stored = withoutDownOSDs(p, usage)
		stored[p.ID] = pools[i].Stored
	}
	for i := range pools {
		p := &pools[i]
		if f == nil || !f.Has(p.ID) {
			continue
		}
		if available, measured := f.Available(p.ID, disks, stored); measured || available < p.MaxAvail {
			p.MaxAvail = available
		}
	}
}

// Disk returns the OSD's size and usage in bytes.
func (u Usage) Disk() placement.Disk { return placement.Disk{Size: u.KB << 10, Used: u.Used << 10} }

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

// SetAvailable replaces each pool's MAX AVAIL with the amount of data that the pool's OSDs can still accept. If the usage of one of those
// OSDs is unknown, the amount is only an estimate, so SetAvailable keeps Ceph's figure if that is lower. It does nothing if the footprint
// is nil.
func SetAvailable(pools []ceph.PoolInfo, f *placement.Footprint, usage map[int]Usage) {
	disks, stored := map[crush.ItemID]placement.Disk{}, map[int64]storage.Bytes{}
	for id, u := range usage {
		disks[crush.ItemID(id)] = u.Disk()
	}
	for _, p := range pools {
		stored[p.ID] = p.Stored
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

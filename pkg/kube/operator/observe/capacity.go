package observe

import (
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// capacity returns the usable and used capacity. Usable capacity is the used bytes plus the largest free space of any data pool. If there
// is no data pool, it assumes the replication that a new pool would get. The nodes parameter maps each OSD to its node.
func capacity(
	f *placement.Footprint, pools []ceph.PoolInfo, usage map[int]survey.Usage, nodes map[int]string,
) (usable, used storage.Bytes) {
	var data []ceph.PoolInfo
	most := 0
	for _, p := range pools {
		used += p.Stored
		if !placement.OfManager(p.Name) && p.Name != config.PoolRecords {
			data, most = append(data, p), max(most, p.PGs)
		}
	}
	for _, p := range data {
		if 2*p.PGs >= most { // pools with far fewer PGs are for metadata
			usable = max(usable, used+p.MaxAvail)
		}
	}
	if len(data) > 0 || len(usage) == 0 {
		return usable, used
	}
	hosts := map[string][]placement.Disk{}
	for osd, node := range nodes {
		if u := usage[osd]; u.KB > 0 {
			hosts[node] = append(hosts[node], u.Disk())
		}
	}
	return used + f.AvailableForNewPool(slices.Collect(maps.Values(hosts))), used
}

package placement

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/cephjson"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// pgMap has the fields of PGMap::dump that matter here.
type pgMap struct {
	PGs []struct {
		ID    string `json:"pgid"`
		State string `json:"state"`
		Sum   struct {
			Bytes   *int64 `json:"num_bytes"`      // missing in `ceph pg dump pgs_brief`
			Omap    int64  `json:"num_omap_bytes"` // as of the last deep scrub; S3 bucket indexes consist only of omap
			Objects int64  `json:"num_objects"`
		} `json:"stat_sum"`
	} `json:"pg_stats"`
	OSDs []struct {
		ID   crush.ItemID `json:"osd"`
		Size int64        `json:"kb"`
		Used int64        `json:"kb_used"`
	} `json:"osd_stats"`
}

// ParsePGDump reads the sizes of PGs and OSDs. Since Nautilus the map is wrapped in "pg_map"; both forms are accepted, and any output
// around the JSON is skipped. PGs without a size are omitted. So are PGs in the state "unknown", because the manager reports zeros for
// them.
func ParsePGDump(data []byte) (map[osdmap.PG]PGStat, map[crush.ItemID]Disk, error) {
	var wrapped struct {
		Map *pgMap `json:"pg_map"`
		pgMap
	}
	if err := cephjson.Decode(data, "pg dump", "", &wrapped); err != nil {
		return nil, nil, fmt.Errorf("parse the PG dump: %w", err)
	}
	m := wrapped.Map
	if m == nil {
		m = &wrapped.pgMap
	}
	if m.PGs == nil {
		return nil, nil, fault.New(fault.Invalid, "pg_stats is missing: expected the JSON output of `ceph pg dump`")
	}
	pgs, disks := map[osdmap.PG]PGStat{}, map[crush.ItemID]Disk{}
	for i, p := range m.PGs {
		pg, err := osdmap.ParsePG(p.ID)
		if err != nil {
			return nil, nil, fault.New(fault.Invalid, "pg_stats[%d]: %w", i, err)
		}
		if p.Sum.Bytes == nil {
			p.Sum.Bytes, p.State = new(int64), "unknown"
		}
		for name, n := range map[string]int64{"num_bytes": *p.Sum.Bytes, "num_omap_bytes": p.Sum.Omap} {
			if n < 0 || n > 1<<50 {
				return nil, nil, fault.New(fault.Invalid, "pg_stats[%d]: %s is %d", i, name, n)
			}
		}
		if p.State != "unknown" {
			pgs[pg] = PGStat{Bytes: *p.Sum.Bytes + p.Sum.Omap, Objects: p.Sum.Objects}
		}
	}
	for _, o := range m.OSDs {
		disks[o.ID] = Disk{Size: o.Size << 10, Used: o.Used << 10}
	}
	return pgs, disks, nil
}

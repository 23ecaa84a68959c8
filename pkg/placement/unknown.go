package placement

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// UnknownPGs counts the PGs of the OSD map that c.PGs lacks: they were not in the dump, or the manager had no report of them.
// It is 0 if c.PGs is nil.
func (c Cluster) UnknownPGs() (n int) {
	if c.PGs == nil {
		return 0
	}
	for _, p := range c.OSDs.Pools {
		for seed := range p.PGs {
			if _, known := c.PGs[osdmap.PG{Pool: p.ID, Seed: seed}]; !known {
				n++
			}
		}
	}
	return n
}

// UnknownNote tells the user how many PGs are unknown and how they are counted. It is "" if none is.
func (c Cluster) UnknownNote() string {
	unknown, all := c.UnknownPGs(), 0
	if unknown == 0 {
		return ""
	}
	for _, p := range c.OSDs.Pools {
		all += int(p.PGs)
	}
	return fmt.Sprintf("the size of %d of %d PGs is not known (the PG dump has no size for them, or their state is unknown). "+
		"They count as average PGs, so the figures are estimates. Run this again when `ceph pg dump` lists all PGs", unknown, all)
}

// estimate returns the contents of all PGs, by pool and seed. An unknown PG gets the mean of its pool's known PGs. If no PG of its pool
// is known, it gets the mean of all known PGs.
func (c Cluster) estimate() map[int64][]PGStat {
	var all pgMean
	own := map[int64]pgMean{}
	for id, stat := range c.PGs {
		all, own[id.Pool] = all.with(stat), own[id.Pool].with(stat)
	}
	stats := map[int64][]PGStat{}
	for _, p := range c.OSDs.Pools {
		mean, some := own[p.ID]
		if !some {
			mean = all
		}
		list := make([]PGStat, p.PGs)
		for seed := range p.PGs {
			stat, known := c.PGs[osdmap.PG{Pool: p.ID, Seed: seed}]
			if !known {
				stat = mean.value()
			}
			list[seed] = stat
		}
		stats[p.ID] = list
	}
	return stats
}

// pgMean averages the contents of PGs.
type pgMean struct{ bytes, objects, n int64 }

func (m pgMean) with(s PGStat) pgMean {
	return pgMean{m.bytes + s.Bytes, m.objects + s.Objects, m.n + 1}
}

func (m pgMean) value() PGStat {
	return PGStat{Bytes: m.bytes / max(1, m.n), Objects: m.objects / max(1, m.n)}
}

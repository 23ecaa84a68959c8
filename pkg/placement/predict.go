package placement

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// WithPool returns the cluster after a pool has got other copies, unless r is nil, and pgs PGs. More PGs share the data equally.
func (c Cluster) WithPool(p *osdmap.Pool, r *Raise, pgs uint32) (Cluster, error) {
	m, changed := *c.OSDs, *p
	if r != nil {
		changed.Size, changed.MinSize = r.To.Size, r.To.MinSize
		if old := c.Crush.Rules[osdmap.RuleOf(c.Crush, p)]; old.Name != r.Rule {
			root, _, _ := c.spreadOf(old)
			after, rule, err := r.WithRule(c.Crush, root)
			if err != nil {
				return c, err
			}
			c.Crush, changed.Rule = after, int(rule.Ruleset)
		}
	}
	if pgs != p.PGs {
		each := PGStat{Bytes: int64(c.Stored(p)) / int64(p.Size) / int64(pgs)}
		stats := map[osdmap.PG]PGStat{}
		maps.Copy(stats, c.PGs)
		for seed := range pgs {
			stats[osdmap.PG{Pool: p.ID, Seed: seed}] = each
		}
		changed.PGs, changed.PGPs, changed.Pending, c.PGs = pgs, pgs, pgs, stats
	}
	m.Pools = slices.Clone(m.Pools)
	m.Pools[slices.IndexFunc(m.Pools, func(other osdmap.Pool) bool { return other.ID == p.ID })] = changed
	c.OSDs = &m
	return c, nil
}

// BytesTo returns how much Ceph copies when the cluster turns into another one with the same pools, which may have more PGs.
func (c Cluster) BytesTo(after Cluster) (total storage.Bytes, _ error) {
	was, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		return 0, err
	}
	will, err := osdmap.NewMapper(after.OSDs, after.Crush)
	if err != nil {
		return 0, err
	}
	stats := after.estimate()
	for i := range c.OSDs.Pools {
		p := &c.OSDs.Pools[i]
		for seed, stat := range stats[p.ID] {
			from, err := was.Map(p.Parent(uint32(seed)))
			if err != nil {
				return 0, err
			}
			to, err := will.Map(osdmap.PG{Pool: p.ID, Seed: uint32(seed)})
			if err != nil {
				return 0, err
			}
			for _, osd := range to.Up {
				if !slices.Contains(from.Up, osd) {
					total += storage.Bytes(stat.Bytes / int64(c.OSDs.DataShards(p)))
				}
			}
		}
	}
	return total, nil
}

// WithoutDownOSDs returns the cluster after Ceph has marked the OSDs out that are down.
func (c Cluster) WithoutDownOSDs() Cluster {
	m := *c.OSDs
	m.OSDs = slices.Clone(m.OSDs)
	for i := range m.OSDs {
		if !m.OSDs[i].Up {
			m.OSDs[i].Weight = 0
		}
	}
	c.OSDs = &m
	return c
}

// WithReserveLike returns the cluster with the full ratio for its size, if the earlier cluster had the one for its own size.
func (c Cluster) WithReserveLike(earlier Cluster) Cluster {
	if math.Abs(earlier.OSDs.Ratios.Full-earlier.wantedFullRatio()) < 0.001 {
		m := *c.OSDs
		m.Ratios.Full, c.OSDs = c.wantedFullRatio(), &m
	}
	return c
}

func (c Cluster) wantedFullRatio() float64 {
	var sizes []storage.Bytes
	for id, disk := range c.Disks {
		if c.WeightOf(id) > 0 && c.OSDs.OSDs[id].Weight > 0 {
			sizes = append(sizes, storage.Bytes(disk.Size))
		}
	}
	copies, most := 1, storage.Bytes(-1)
	for i := range c.OSDs.Pools {
		if p := &c.OSDs.Pools[i]; c.Stored(p)/storage.Bytes(p.Size) > most {
			copies, most = p.Size, c.Stored(p)/storage.Bytes(p.Size)
		}
	}
	return FullRatioFor(RawCapacity(sizes, min(copies, len(sizes))))
}

// PredictBalance is like PlanChange for clusters whose pools differ in copies or PGs. CRUSH places the data, and the result has only the
// capacities, and the bytes that balancing moves afterwards.
func PredictBalance(before, after Cluster) (*Change, error) {
	was, err := newWorld(before)
	if err != nil {
		return nil, err
	}
	w, err := newWorld(after)
	if err != nil {
		return nil, err
	}
	c := &Change{BytesMoved: w.balance(BalanceOptions{}).BytesMoved}
	c.CapacityBefore, c.CapacityAfter, c.FullestHost = capacities(was, w)
	return c, nil
}

// DisksThatMayFail returns how many further OSDs can fail at once without loss of data in any pool.
func (c Cluster) DisksThatMayFail() (int, error) {
	spares, err := c.HostSpares(strconv.Itoa)
	least := len(c.OSDs.OSDs)
	for _, s := range spares {
		least = min(least, s.Data)
	}
	return least, err
}

// ShortWithout names the pools that have data on an OSD, and too few hosts (or racks, or OSDs) to move that data elsewhere.
func (c Cluster) ShortWithout(osd crush.ItemID) (list []string, _ error) {
	if len(c.OSDs.Pools) == 0 {
		return nil, nil
	}
	reweighted := func(weight crush.Weight) (*world, error) {
		m, changed := *c.OSDs, c
		m.OSDs = slices.Clone(m.OSDs)
		m.OSDs[osd].Weight, changed.OSDs = weight, &m
		return newWorld(changed)
	}
	was, err := reweighted(crush.One) // an OSD that is out still has the data that could not leave
	if err != nil {
		return nil, err
	}
	w, err := reweighted(0)
	if err != nil {
		return nil, err
	}
	for _, p := range w.pools {
		if h, isShort := w.shortageHint(p); isShort && was.shares(was.byPool[p.ID], was.cur)[osd] > 0 {
			text, _, _ := strings.Cut(h.Text, ": add some")
			list = append(list, text)
		}
	}
	return list, nil
}

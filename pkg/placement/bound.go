package placement

import (
	"cmp"
	"math"
	"slices"
)

// bound computes the best result that any placement under the pools' rules can reach: the lowest level at which all data fits. The level is
// the load per unit of weight on the fullest OSD.
//
// This is a maximum flow problem. Data flows from a pool to each failure domain, limited by the number of shards per PG that the rule
// allows in that domain. From each domain it flows to the OSDs, limited to one shard per PG and to the load that fills the OSD to the
// level. A level is feasible only if all data flows. If all shards have the same size, OSDs hold whole shards. If sizes differ, the model
// assumes that n shards can add up to any load between the smallest and the largest possible sum, so the bound may not be quite reachable.
type bound struct {
	*network
	source, sink int32
	demand       int64
	scale        int64   // the factor that converts loads to arc capacities
	sinks        []int32 // each OSD's arc to the sink, by index in the group
	inner        []inner
	full         []int64 // the initial capacity of each arc
	outer        []outer
	cuts         []cut
	work         int // the remaining work budget for linear programs
}

// inner describes an arc of the flow network that leads into a failure domain.
type inner struct {
	arc    int32
	pool   *pool
	bucket int32
	each   int
}

// newBound builds the network of a group.
func (g *group) newBound() *bound {
	b := &bound{network: &network{}, scale: 1, work: maxWork}
	if g.countsShards && slices.ContainsFunc(g.members, (*pool).bundled) {
		b.scale = flowResolution
	}
	b.source, b.sink = b.node(), b.node()
	leaf := make([]int32, len(g.osds))
	for _, o := range g.ids {
		leaf[o] = b.node()
		b.sinks = append(b.sinks, b.connect(leaf[o], b.sink, 0))
	}
	for _, alike := range g.equivalentPools() {
		for i := range alike[0].rule.blocks {
			g.addBlock(b, alike, i, leaf)
		}
	}
	for _, a := range b.arcs {
		b.full = append(b.full, a.left)
	}
	return b
}

// equivalentPools groups the pools that have the same size and equivalent rules. They can be treated as one pool, because a layout for
// their sum works for each pool in proportion. If they were treated separately, the same capacity would be counted once for each pool.
func (g *group) equivalentPools() (list [][]*pool) {
	for _, p := range g.members {
		i := slices.IndexFunc(list, func(l []*pool) bool { return l[0].Size == p.Size && l[0].rule.equal(p.rule) })
		if i < 0 {
			list = append(list, []*pool{p})
			continue
		}
		list[i] = append(list[i], p)
	}
	return list
}

// addBlock adds one block of the pools' common rule: their data, the buckets of each level, and the OSDs.
func (g *group) addBlock(b *bound, pools []*pool, number int, leaf []int32) {
	p, bl := pools[0], &pools[0].rule.blocks[number]
	var demand, once int64
	for _, p := range pools {
		all, existing := g.demandOf(p, bl)
		once, demand = once+all*b.scale, demand+existing*b.scale
	}
	b.demand += demand
	top := b.node()
	b.connect(b.source, top, demand)
	type key struct{ level, bucket int32 }
	nodes, outers := map[key]int32{}, map[int32]int{}
	family := len(b.outer)
	for nth, o := range g.ids {
		if !bl.in[o] || slices.ContainsFunc(bl.levels, func(l level) bool { return l.parent[o] == noParent }) {
			continue
		}
		at, within := top, -1
		for l := range bl.levels {
			bucket, each := bl.levels[l].parent[o], bl.levels[l].each
			node, ok := nodes[key{int32(l), bucket}]
			if !ok {
				node = b.node()
				nodes[key{int32(l), bucket}] = node
				a := b.connect(at, node, once*int64(each))
				b.inner = append(b.inner, inner{a, p, bucket, each})
				if l == 0 && each > 1 {
					outers[bucket] = len(b.outer)
					o := outer{
						family: family, once: once, most: bl.levels[0].most, lacking: once*int64(bl.levels[0].most*each) - demand, inner: map[int32][]int{},
					}
					if len(bl.levels) == 2 {
						o.mostIn = bl.levels[1].each
					}
					b.outer = append(b.outer, o)
				}
				if i, ok := outers[bl.levels[0].parent[o]]; ok {
					b.outer[i].arcs = append(b.outer[i].arcs, shardArc{a, each})
				}
			}
			if i, ok := outers[bl.levels[0].parent[o]]; ok {
				within = i
				if l == 1 {
					b.outer[i].inner[bucket] = append(b.outer[i].inner[bucket], nth)
				}
			}
			at = node
		}
		a := b.connect(at, leaf[o], once)
		if within >= 0 {
			b.outer[within].arcs = append(b.outer[within].arcs, shardArc{a, 1})
		}
	}
}

// demandOf returns the load of one shard position across all PGs of a pool, and the load of the block's existing shards.
func (g *group) demandOf(p *pool, bl *block) (once, demand int64) {
	for i := p.first; i < p.end; i++ {
		once += g.pgs[i].size
		for _, o := range g.places(&g.pgs[i])[bl.from:bl.to] {
			if g.isOSD(o) && g.in[o] {
				demand += g.pgs[i].size
			}
		}
	}
	return once, demand
}

// caps returns the maximum load of each OSD at a level. If all shards have the same size, that is the load of as many whole shards as fit.
// Otherwise it is the largest load that some number of shards can add up to. OSDs that accept no data keep at most their current load. No
// OSD grows beyond the nearfull ratio, or beyond the backfillfull ratio if the data does not fit below nearfull.
func (g *group) caps(level float64) []int64 {
	caps := make([]int64, len(g.ids))
	for i, o := range g.ids {
		c := math.Floor(level*g.osds[o].weight*(1+1e-12) + 1e-9)
		if g.even {
			c = math.Floor(c/float64(g.unit)) * float64(g.unit)
		}
		caps[i] = int64(c)
		if !g.even {
			caps[i] = g.fills[o].upTo(caps[i])
		}
		if !g.osds[o].acceptsShards {
			caps[i] = min(caps[i], g.osds[o].load)
		}
		caps[i] = min(caps[i], g.maxLoad(o))
	}
	return caps
}

// maxLoad returns the maximum load of an OSD.
func (g *group) maxLoad(o int32) int64 {
	if g.crowded {
		return g.osds[o].backfillFullLoad
	}
	return g.osds[o].nearFullLoad
}

// feasible reports whether all data fits within the caps.
func (b *bound) feasible(caps []int64) bool {
	if len(b.outer) > 0 {
		return b.feasibleAlone(caps) && b.feasibleNested(caps)
	}
	b.reset(caps)
	return b.push(b.source, b.sink) == b.demand
}

// reset clears the flow and sets the OSDs' capacities.
func (b *bound) reset(caps []int64) {
	for i := range b.arcs {
		b.arcs[i].left = b.full[i]
	}
	for i, a := range b.sinks {
		b.arcs[a].left = b.arcCapacity(caps[i])
	}
}

// arcCapacity converts an OSD's cap to an arc capacity, limited to the total demand.
func (b *bound) arcCapacity(most int64) int64 { return min(most, b.demand/b.scale) * b.scale }

// lowest searches for the lowest feasible level.
func (g *group) lowest(b *bound) float64 {
	if !g.crowded && !b.feasible(g.caps(unlimited/max(1, g.weight))) {
		g.crowded = true
	}
	high := max(g.fullest(), g.mean())
	low := g.mean() * (1 - 1e-9)
	if b.feasible(g.caps(low)) {
		return low
	}
	// If OSDs are removed, the remaining OSDs may have to become fuller than the fullest OSD is now.
	for try := 0; !b.feasible(g.caps(high)); try++ {
		if try == 200 {
			return max(g.fullest(), g.mean()) // no OSD may take the data that has to move
		}
		low, high = high, high*1.1
	}
	for range 60 {
		mid := (low + high) / 2
		if high-low < high*1e-11 {
			break
		}
		if b.feasible(g.caps(mid)) {
			high = mid
		} else {
			low = mid
		}
	}
	return g.roundLevel(high)
}

// roundLevel returns the exact level of the fullest OSD when all OSDs are filled to their caps for the given level. At any lower level than
// the result, some caps would be one shard smaller.
func (g *group) roundLevel(level float64) float64 {
	if !g.even {
		return level
	}
	var most float64
	for i, c := range g.caps(level) {
		if o := g.osds[g.ids[i]]; float64(c)/o.weight > most {
			most = float64(c) / o.weight
		}
	}
	return most
}

// excess returns the minimum amount of data that any plan must move off the OSDs to bring them all within their caps. The first result is
// that amount as a load, made up of whole shards. The second is the number of shards, assuming that the largest shards leave first.
func (g *group) excess(caps []int64) (load, shards int64) {
	over := make([]int64, len(g.osds))
	for i, o := range g.ids {
		if e := g.osds[o].load - caps[i]; e > 0 {
			over[o], load = e, load+e
		}
	}
	if g.even {
		return load, load / max(1, g.unit)
	}
	sizes := make([][]int64, len(g.osds))
	for _, p := range g.members {
		for i := p.first; i < p.end; i++ {
			for _, o := range g.places(&g.pgs[i]) {
				if g.isOSD(o) && over[o] > 0 {
					sizes[o] = append(sizes[o], g.pgs[i].size)
				}
			}
		}
	}
	load = 0
	for o, list := range sizes {
		load += cover(list, over[o])
		slices.SortFunc(list, func(a, b int64) int { return cmp.Compare(b, a) })
		for _, size := range list {
			if over[o] <= 0 {
				break
			}
			over[o] -= size
			shards++
		}
	}
	return load, shards
}

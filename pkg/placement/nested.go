package placement

import "math"

// outer represents a bucket in which a rule places several shards of a PG, such as a rack in which it chooses two hosts. Even a very large
// host can take only one shard of each PG, so the rack's other hosts must have room for the remaining shards (see maxLoadAlone).
//
// This reasoning only limits each bucket on its own. To limit all buckets together, the number of PGs in each outer bucket becomes a
// variable of a linear program. For given values of these variables, a maximum flow shows whether all data fits. If it does not, the
// minimum cut becomes a new constraint (Benders 1962).
type outer struct {
	family int // identifies pools that are treated as one
	once   int64
	most   int        // the maximum number of outer buckets per PG
	arcs   []shardArc // the first arc is the one that leads into the bucket

	// The inputs of maxLoadAlone.
	lacking int64           // the number of shards that the PGs lack in total
	mostIn  int             // the shards of a PG per inner bucket; 0: inner buckets are ignored
	inner   map[int32][]int // the OSDs of each inner bucket, as indexes into the group
}

// shardArc is an arc into or below an outer bucket, with the number of shards per PG that it carries.
type shardArc struct {
	arc    int32
	places int
}

// cut is a set of arcs through which all data must flow.
type cut struct {
	fixed int64     // the capacity of its constant arcs
	sinks []int     // the indexes of the OSDs whose arcs it contains
	outer []float64 // by outer bucket: the shards per PG that the cut's arcs carry
}

const (
	// completeFraction is the fraction of the data that is treated as all of it, to allow for rounding errors.
	completeFraction = 1 - 1e-7
	// maxWork limits the number of multiplications in the linear programs for one bound. The limit corresponds to about half a second. Once
	// it is reached, a level counts as feasible unless it has been proven infeasible.
	maxWork = 400_000_000
	// flowResolution is the resolution of flows, in parts of a shard.
	flowResolution = 1 << 12
)

// feasibleNested reports whether some distribution of PGs across the outer buckets fits all data. If that cannot be decided, it returns
// true.
func (b *bound) feasibleNested(caps []int64) bool {
	for {
		reach, share, ok := b.bestShares(caps)
		if !ok {
			return true
		}
		if reach < completeFraction {
			return false
		}
		b.reset(caps)
		for i, v := range share {
			for _, a := range b.outer[i].arcs {
				b.arcs[a.arc].left = min(b.arcs[a.arc].left, int64(math.Ceil(v*float64(b.outer[i].once)*float64(a.places))))
			}
		}
		flow := float64(b.push(b.source, b.sink)) / float64(b.demand)
		if flow >= completeFraction || flow >= reach*(1-1e-9) {
			return true
		}
		b.cuts = append(b.cuts, b.leastCut())
	}
}

// bestShares chooses each outer bucket's share of its pools' PGs so as to maximize the fraction of data that can pass the known cuts. It
// returns that fraction and the shares. ok is false if the work budget ran out.
func (b *bound) bestShares(caps []int64) (reach float64, share []float64, ok bool) {
	n := len(b.outer)
	l := linear{columns: n + 1, work: &b.work}
	l.addConstraint(2, map[int]float64{n: 1})
	families := map[int]map[int]float64{}
	for i, o := range b.outer {
		l.addConstraint(1, map[int]float64{i: 1})
		if families[o.family] == nil {
			families[o.family] = map[int]float64{}
		}
		families[o.family][i] = 1 / float64(o.most)
	}
	for family := range len(b.outer) {
		if families[family] != nil {
			l.addConstraint(1, families[family])
		}
	}
	demand := float64(b.demand)
	for _, c := range b.cuts {
		fixed := c.fixed
		for _, i := range c.sinks {
			fixed += b.arcCapacity(caps[i])
		}
		terms := map[int]float64{n: 1}
		for i, places := range c.outer {
			terms[i] = -places * float64(b.outer[i].once) / demand
		}
		l.addConstraint(float64(fixed)/demand, terms)
	}
	values, ceiling := l.maximize(n)
	if values == nil {
		return 0, nil, false
	}
	return ceiling, values[:n], true
}

// leastCut returns the minimum cut after a maximum flow: the arcs from nodes that the source still reaches to nodes that it does not.
func (b *bound) leastCut() cut {
	c := cut{outer: make([]float64, len(b.outer))}
	nested, sinks := map[int32]bool{}, map[int32]bool{}
	crosses := func(arc int32) bool { return b.level[b.arcs[arc^1].to] >= 0 && b.level[b.arcs[arc].to] < 0 }
	for i, o := range b.outer {
		for _, a := range o.arcs {
			nested[a.arc] = true
			if crosses(a.arc) {
				c.outer[i] += float64(a.places)
			}
		}
	}
	for i, arc := range b.sinks {
		sinks[arc] = true
		if crosses(arc) {
			c.sinks = append(c.sinks, i)
		}
	}
	for i := int32(0); int(i) < len(b.arcs); i += 2 {
		if crosses(i) && !nested[i] && !sinks[i] {
			c.fixed += b.full[i]
		}
	}
	return c
}

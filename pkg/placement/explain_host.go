package placement

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// ExplainHost explains how full a host is, how much the pools' rules allow it to hold, and the effect of its failure. It also works for any
// other CRUSH bucket that contains OSDs.
func ExplainHost(c Cluster, name string) (*Explanation, error) {
	w, err := newWorld(c)
	if err != nil {
		return nil, err
	}
	b := c.Crush.BucketNamed(name)
	if b == nil || b.Class != "" {
		return nil, fault.New(fault.NotFound, "the CRUSH map has no bucket %s; `ceph osd tree` lists them", name)
	}
	h := host{world: w, bucket: b, in: make([]bool, len(w.osds))}
	h.gather(b)
	h.countShards()
	e := &Explanation{Subject: w.typeName(b.Type) + " " + name}
	h.facts(e)
	h.decideOSDs(e)
	e.decide("pg_upmap_items", "moves", "upmaps move %d PG shards to this CRUSH bucket, and %d away from it", h.movedIn, h.movedOut)
	for _, p := range w.pools {
		h.decideDomain(e, p)
	}
	h.decideLoss(e)
	for _, g := range w.groups() {
		if slices.ContainsFunc(h.osds, func(o int32) bool { return g.in[o] && w.osds[o].weight > 0 }) {
			h.decideFill(e, g)
		}
	}
	w.explainWorstGroup(e, func(g *group) bool { return slices.ContainsFunc(h.osds, func(o int32) bool { return g.in[o] }) })
	return e, nil
}

// host is a bucket with its OSDs and their load.
type host struct {
	*world
	bucket                    *crush.Bucket
	osds                      []int32
	in                        []bool // indexed by OSD: whether the OSD is in the bucket
	weight                    float64
	load                      int64
	shards, movedIn, movedOut int
}

// gather collects the OSDs below a bucket.
func (h *host) gather(b *crush.Bucket) {
	for _, item := range b.Items {
		if child := h.Crush.Bucket(item); child != nil {
			h.gather(child)
			continue
		}
		if o := int32(item); h.isOSD(o) {
			h.osds, h.in[o] = append(h.osds, o), true
			h.weight, h.load = h.weight+h.world.osds[o].weight, h.load+h.world.osds[o].load
		}
	}
}

// countShards counts the bucket's shards, and how many shards upmaps moved into or out of it.
func (h *host) countShards() {
	for i := range h.pgs {
		p := &h.pgs[i]
		h.shards += h.countOwnShards(h.places(p))
		h.movedIn += h.countOwnShards(minus(h.places(p), h.basePlaces(p)))
		h.movedOut += h.countOwnShards(minus(h.basePlaces(p), h.places(p)))
	}
}

// countOwnShards counts the shards that are on the bucket's OSDs.
func (h *host) countOwnShards(places []int32) (n int) {
	for _, o := range places {
		if h.isOSD(o) && h.in[o] {
			n++
		}
	}
	return n
}

func (h *host) facts(e *Explanation) {
	e.fact("place", "%s", h.path(h.bucket))
	e.fact("weight", "%.3f in %s", h.weight, plural.Count(len(h.osds), "OSD"))
	holds := h.amount(h.load)
	if !h.countsShards {
		holds += fmt.Sprintf(" in %d shards", h.shards)
	}
	e.fact("holds", "%s", holds)
}

// decideOSDs reports which OSDs accept no data, and why.
func (h *host) decideOSDs(e *Explanation) {
	taking := 0
	for _, o := range h.osds {
		exists := int(o) < len(h.OSDs.OSDs) && h.OSDs.OSDs[o].Exists
		switch {
		case !exists:
			e.decide("osd", "no data", "%s is in the CRUSH map, but does not exist in the OSD map", h.name(o))
		case h.OSDs.OSDs[o].Weight == 0:
			e.decide("in", "no data", "%s is out (reweight 0)", h.name(o))
		case !h.OSDs.OSDs[o].Up:
			e.decide("up", "no new data", "%s is down", h.name(o))
		case h.world.osds[o].weight == 0:
			e.decide("weight", "no data", "the CRUSH weight of %s is 0", h.name(o))
		default:
			taking++
		}
	}
	e.decide("weight", "takes data", "%d of its %s can receive data, each in proportion to its CRUSH weight",
		taking, plural.Count(len(h.osds), "OSD"))
}

// decideDomain compares two numbers of shards per PG: how many a pool's rule allows in the bucket, and how many the bucket should hold
// according to its weight.
func (h *host) decideDomain(e *Explanation, p *pool) {
	var below, all float64
	for o := range h.world.osds {
		if p.reaches(h.world, o) {
			all += h.world.osds[o].weight
			if h.in[o] {
				below += h.world.osds[o].weight
			}
		}
	}
	if below == 0 {
		e.decide("rule", "no data", "pool %s uses another CRUSH root or device class", p.Name)
		return
	}
	most := h.maxShardsPerPG(p)
	asks := float64(p.Size) * below / all
	text := fmt.Sprintf("it can store at most %d of the %d shards of each PG of pool %s; its share by CRUSH weight is %.2f shards "+
		"per PG, and it stores %.2f on average",
		most, p.Size, p.Name, asks, h.average(p))
	if asks > float64(most) {
		e.decide("failure_domain", "caps", "%s", text)
		return
	}
	e.decide("failure_domain", "allows", "%s", text)
}

// maxShardsPerPG returns the maximum number of shards of one PG that a rule allows in the bucket.
func (h *host) maxShardsPerPG(p *pool) int {
	most := 0
	for _, b := range p.rule.blocks {
		part := b.to - b.from
		for _, l := range b.levels {
			buckets := map[int32]bool{}
			for _, o := range h.osds {
				if b.in[o] && l.parent[o] != noParent {
					buckets[l.parent[o]] = true
				}
			}
			part = min(part, l.each*len(buckets))
		}
		most += part
	}
	return min(most, p.Size, len(h.osds))
}

// average returns the mean number of shards per PG of the pool in the bucket.
func (h *host) average(p *pool) float64 {
	n := 0
	for i := p.first; i < p.end; i++ {
		n += h.countOwnShards(h.places(&h.pgs[i]))
	}
	return float64(n) / float64(max(1, p.end-p.first))
}

// decideLoss reports the effect of the bucket's failure on the PGs.
func (h *host) decideLoss(e *Explanation) {
	degraded, inactive, lost := 0, 0, 0
	for i := range h.pgs {
		p := &h.pgs[i]
		gone := h.countOwnShards(h.places(p))
		left := int(p.n) - holes(h.places(p)) - gone
		switch {
		case gone == 0:
		case left < h.OSDs.DataShards(p.pool.Pool):
			lost++
		case left < p.pool.MinSize:
			inactive++
		default:
			degraded++
		}
	}
	switch {
	case lost > 0:
		e.decide("redundancy", "not safe", "if this part of the cluster fails, %d PGs would lose data, and %d more could not be written",
			lost, inactive)
	case inactive > 0:
		e.decide("redundancy",
			"writes stop", "if this part of the cluster fails, %d PGs would be below min_size until they are rebuilt; no data would be lost",
			inactive)
	default:
		e.decide("redundancy", "survives", "if this part of the cluster fails, %d PGs would have one copy less, and all would stay writable",
			degraded)
	}
}

// decideFill compares the load of the bucket's OSDs in one group with the group's mean and with the bound.
func (h *host) decideFill(e *Explanation, g *group) {
	var load, space, over int64
	var weight float64
	lowest := g.lowest(g.newBound())
	for _, o := range h.osds {
		if !g.in[o] {
			continue
		}
		load, weight = load+g.osds[o].load, weight+g.osds[o].weight
		most := int64(lowest * g.osds[o].weight)
		space, over = space+max(0, most-g.osds[o].load), over+max(0, g.osds[o].load-most)
	}
	fill := percent(float64(load) / weight / g.mean())
	if over > 0 {
		e.decide("balance", "uneven",
			"it is at %s of the mean usage; for the best balance, %s must move off some of its OSDs, and its other OSDs could store %s",
			fill, g.amount(over), g.amount(space))
		return
	}
	e.decide("balance", "has room", "it is at %s of the mean usage; with the best balance, its OSDs could store %s more",
		fill, g.amount(space))
}

// explainWorstGroup considers the groups for which chosen returns true, and adds the balance of the group with the least usable space.
func (w *world) explainWorstGroup(e *Explanation, chosen func(*group) bool) {
	e.Usable, e.Bound, e.LimitedBy, e.Lift = 1, 1, "no pool stores data on it",
		"creating a pool whose CRUSH rule selects its root or its device class"
	first := true
	for _, g := range w.groups() {
		if !chosen(g) {
			continue
		}
		var one Explanation
		g.explain(&one)
		if first || one.Usable < e.Usable {
			e.Usable, e.Bound, e.Gap, e.LimitedBy, e.Lift = one.Usable, one.Bound, one.Gap, one.LimitedBy, one.Lift
		}
		first = false
	}
}

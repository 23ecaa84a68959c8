package placement_test

import (
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// The oracle treats a plan as near the bound if it is within 0.2 %. That tolerance is widened by 1/200 to allow for rounding.
const (
	nearBound = 1 - 0.002
	rounding  = 1e-5
)

const (
	// leftovers is the resolution of the search: a plan's empty space is divided into this many steps.
	leftovers = 300
	// dense is a threshold for the number of shards. With more shards than this, their subset sums are treated as continuous.
	dense = 250
	// swapped is how many extra shards an OSD may give away, beyond those that cover its excess, to make room for incoming shards. If it
	// gives away more, any sum is assumed to be possible.
	swapped = 6
)

// refit returns the minimum load that must leave OSDs so that none exceeds a level. It uses three facts: the load that leaves an OSD is a
// sum of its shards; n arriving shards weigh between the n smallest and the n largest; and the total empty space is known. These hold for
// any plan and any rules, so no plan that reaches the level moves less.
func (o oracle) refit(before map[osdmap.PG]osdmap.Mapping, level float64) float64 {
	load, _, _ := o.judge(before)
	empty := 0.0
	for _, i := range o.osds {
		empty += level*float64(o.OSDs[i].Milli)/1000 - load[i]
	}
	part := empty / leftovers
	total := make([]float64, leftovers+1) // indexed by the maximum number of parts left empty
	for _, i := range o.osds {
		space := level*float64(o.OSDs[i].Milli)/1000 - load[i]
		gives := o.gives(before, i, max(0, -space))
		takes := o.takes(i)
		next := make([]float64, leftovers+1)
		for at := range next {
			next[at] = math.Inf(1)
		}
		for left := range leftovers + 1 {
			leaves := max(0, float64(left)*part-space) // the load that leaves if sums are continuous
			if gives != nil {
				leaves = gives.least(func(sum span) bool {
					return takes.meets(span{sum.from + space - float64(left+1)*part, sum.to + space - float64(left)*part})
				})
			}
			for at := left; at <= leftovers; at++ {
				next[at] = min(next[at], total[at-left]+leaves)
			}
		}
		total = next
	}
	return total[leftovers]
}

// span is an interval.
type span struct{ from, to float64 }

// spans is a list of intervals in ascending order.
type spans []span

// meets reports whether any of the spans overlaps the given span.
func (s spans) meets(with span) bool {
	return slices.ContainsFunc(s, func(x span) bool { return x.from <= with.to && with.from <= x.to })
}

// least returns the start of the first span that satisfies the given predicate.
func (s spans) least(will func(span) bool) float64 {
	for _, x := range s {
		if will(x) {
			return x.from
		}
	}
	return math.Inf(1)
}

// gives returns the subset sums of an OSD's shards. Sums that differ by less than a thousandth of a shard are merged, and so are all sums
// that exceed the excess by more than a few shards. It returns nil if there are so many shards that practically any sum is possible.
func (o oracle) gives(where map[osdmap.PG]osdmap.Mapping, osd int, excess float64) spans {
	var sizes []float64
	for _, p := range o.pools {
		for pg := range p.PGs {
			if size := o.size(p, pg); size > 0 && slices.Contains(where[osdmap.PG{Pool: p.ID, Seed: pg}].Up, crush.ItemID(osd)) {
				sizes = append(sizes, size)
			}
		}
	}
	all := spans{{0, 0}}
	if len(sizes) == 0 {
		return all
	}
	if len(sizes) > dense {
		return nil
	}
	grain, beyond := slices.Max(sizes)/1000, excess+swapped*slices.Max(sizes)
	for _, size := range sizes {
		var more spans
		for _, x := range all {
			if x.from+size < beyond {
				more = append(more, span{x.from + size, x.to + size})
			}
		}
		all = merge(all, more, grain)
	}
	return append(all, span{beyond, math.Inf(1)})
}

// merge merges two sorted lists, and joins spans that start within the same grain.
func merge(a, b spans, grain float64) (all spans) {
	for len(a)+len(b) > 0 {
		var x span
		if len(b) == 0 || len(a) > 0 && a[0].from <= b[0].from {
			x, a = a[0], a[1:]
		} else {
			x, b = b[0], b[1:]
		}
		if last := len(all) - 1; last >= 0 && math.Floor(x.from/grain) == math.Floor(all[last].from/grain) {
			all[last].to = max(x.to, all[last].to)
		} else {
			all = append(all, x)
		}
	}
	return all
}

// takes returns the possible total sizes of the shards that an OSD may receive.
func (o oracle) takes(osd int) (all spans) {
	sizes := o.sizes(osd)
	var x span
	all = spans{x}
	for i, size := range sizes {
		x.from += size
		x.to += sizes[len(sizes)-1-i]
		if last := len(all) - 1; x.from <= all[last].to {
			all[last].to = x.to
		} else {
			all = append(all, x)
		}
	}
	return all
}

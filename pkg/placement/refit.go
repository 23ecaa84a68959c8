package placement

import (
	"math"
	"slices"
)

const (
	// refitSteps is the number of steps into which refit divides the space that OSDs leave empty.
	refitSteps = 300
	// refitSums is the resolution of sums of shards, in parts of a shard.
	refitSums = 2048
	// refitShards is how many extra shards an OSD may give away, beyond those that cover its excess, to make room for incoming shards.
	refitShards = 6
	// refitOSDs is the largest group that refit examines. For larger ones, the excess is a good enough bound.
	refitOSDs = 500
)

// refit returns a lower bound for the load that must leave OSDs to bring them all within a level. The bound can be higher than the OSDs'
// total excess. Near the lowest level there is almost no spare space, so every OSD must be filled tightly. For example, an OSD with six
// shards may have to give away two of them to end up close enough to the level.
//
// For each amount of space that an OSD may leave empty, refit finds the smallest sum of shards that the OSD must give away so that other
// shards can fill the rest (see wholeFill). It then distributes the known total of empty space across all OSDs (a knapsack problem).
// Rounding only lowers the result.
func (g *group) refit(level float64) int64 {
	space := int64(level*g.weight) - g.total
	if g.even || space < 0 || len(g.ids) > refitOSDs {
		return 0
	}
	sizes, quantum := g.sizesByOSD()
	step := space/refitSteps + 1
	unknown := math.Inf(1)
	least := make([]float64, refitSteps+1)
	for i := range least[1:] {
		least[i+1] = unknown
	}
	for _, o := range g.ids {
		room := int64(level*g.osds[o].weight) - g.osds[o].load
		costs := g.refitCosts(o, sizes[o], room, quantum, step)
		for left := refitSteps; left >= 0; left-- {
			best := unknown
			for i, c := range costs[:left+1] {
				best = min(best, least[left-i]+c)
			}
			least[left] = best
		}
	}
	if best := slices.Min(least); best < unknown {
		return int64(best)
	}
	return 0
}

// sizesByOSD returns the sorted sizes of each OSD's shards, and the resolution for their sums.
func (g *group) sizesByOSD() (sizes [][]int64, quantum int64) {
	sizes = make([][]int64, len(g.osds))
	var sum, n int64
	for _, p := range g.members {
		for i := p.first; i < p.end; i++ {
			for _, o := range g.places(&g.pgs[i]) {
				if size := g.pgs[i].size; g.isOSD(o) && size > 0 {
					sizes[o] = append(sizes[o], size)
					sum, n = sum+size, n+1
				}
			}
		}
	}
	for _, list := range sizes {
		slices.Sort(list)
	}
	return sizes, max(1, sum/max(1, n)/refitSums)
}

// refitCosts returns the load that must leave an OSD so that it ends up with 0, 1, 2... steps of empty space. The caller passes the OSD's
// free space below the level, which is negative if the OSD is above the level.
func (g *group) refitCosts(o int32, sizes []int64, space, quantum, step int64) []float64 {
	beyond := max(0, -space) + refitShards*refitSums*quantum
	top := int(beyond / quantum)
	sums := make([]uint64, top/64+2)
	sums[0] = 1
	var rounding, smallest int64 // rounding may have reduced a sum by one quantum for each of its shards
	for _, s := range sizes {
		shiftIn(sums, int(s/quantum), top)
		if smallest += s / quantum; smallest <= int64(top) {
			rounding += quantum
		}
	}
	costs := make([]float64, refitSteps+1)
	for i := range costs {
		costs[i] = float64(beyond)
		for at := max(0, int((-space-rounding)/quantum)); at <= top; at++ {
			if sums[at/64]>>(at%64)&1 == 0 {
				continue
			}
			least := space + int64(at)*quantum - int64(i+1)*step
			most := least + step
			if at > 0 || len(sizes) > 0 && sizes[0] < quantum {
				most += rounding
			}
			if most >= 0 && g.fills[o].upTo(most) >= least {
				costs[i] = float64(int64(at) * quantum)
				break
			}
		}
	}
	return costs
}

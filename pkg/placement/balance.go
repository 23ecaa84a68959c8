package placement

import (
	"fmt"
	"slices"
)

// Balance is a plan that evens out OSD utilization.
type Balance struct {
	// These fields are the fraction of the raw capacity, from 0 to 1, that can be filled before the first OSD is full. UsableBefore is the
	// current value, UsableAfter is the value after the plan, and Bound is the best possible value.
	UsableBefore float64 `json:"usable_before"`
	UsableAfter  float64 `json:"usable_after"`
	Bound        float64 `json:"bound"`
	// Moves counts the shards that change their OSD. MovesLowerBound is the minimum for any plan that reaches the bound.
	Moves           int64 `json:"moves"`
	MovesLowerBound int64 `json:"moves_lower_bound"`
	// BytesMoved is 0 if the PG sizes are unknown.
	BytesMoved int64 `json:"bytes_moved"`
	// UpmapPairs is the total number of pairs in pg_upmap_items after the plan.
	UpmapPairs int `json:"upmap_pairs"`
	// LimitedBy explains what limits UsableAfter.
	LimitedBy string `json:"limited_by"`
	// Untouched lists the pools that the plan skips, with the reasons.
	Untouched []string `json:"untouched,omitempty"`
	// Hints lists the problems that upmaps cannot fix, each with a command that fixes it.
	Hints []Hint `json:"hints,omitempty"`
	// Pinned lists the pools that have upmaps and can hold at least 10 % more after the plan.
	Pinned []string `json:"-"`
	// UnknownPGs counts the PGs whose size was estimated: see Cluster.UnknownPGs.
	UnknownPGs int `json:"unknown_pgs,omitempty"`

	Upmaps []Upmap `json:"-"`
	// Known is set if the PG sizes were known. Otherwise all shards counted the same.
	Known bool `json:"-"`
	// BytesLowerBound is the minimum of BytesMoved for any plan that reaches the bound.
	BytesLowerBound int64 `json:"-"`
	BytesTotal      int64 `json:"-"`
	// Raw is the raw capacity in bytes. Only PlanBalance sets it.
	Raw int64 `json:"-"`
}

// BalanceOptions limit a plan.
type BalanceOptions struct {
	// MaxMoves is the maximum number of shards to move, not counting shards that must leave their OSDs. 0 means unlimited.
	MaxMoves int

	since []int32 // moves are counted from this placement; nil for the current one
}

// PlanBalance plans upmaps for the whole cluster.
//
// The problem: a cluster is full when its fullest OSD is. So the planner lowers the highest load per unit of weight, and moves as few
// shards as it can. The best placement is too expensive to find, so it first computes a bound that no placement can beat, from a maximum
// flow, and then searches for moves that approach the bound.
//
// The invariant: each move keeps its PG within the pool's CRUSH rule, so Ceph keeps every upmap of the plan.
//
// For example, three equal OSDs hold 12 equal shards. Their mean is 4, so 4/6 of the space is usable. The bound is 4 on each OSD. Two
// shards must leave osd.0 to reach it, so a plan with two moves is the best. Each takes a PG that has no shard on its target yet.
//
//	osd.0  ######      ####
//	osd.1  ###     ->  ####
//	osd.2  ###         ####
func PlanBalance(c Cluster, o BalanceOptions) (*Balance, error) {
	w, err := newWorld(c)
	if err != nil {
		return nil, err
	}
	b := w.balance(o)
	b.Raw = w.raw()
	return b, nil
}

// balance plans for the pools that hold data, and then spreads the nearly empty ones.
func (w *world) balance(o BalanceOptions) *Balance {
	r := &Balance{UsableBefore: 1, UsableAfter: 1, Bound: 1, Known: w.sizesKnown, Untouched: w.unmovablePools(), UnknownPGs: w.UnknownPGs()}
	if w.allSparse() {
		w.balanceSparse(r, o)
	} else {
		left := w.balanceGroups(r, o)
		w.resetRemovedOSDPGs()
		w.spreadSparse(o.MaxMoves > 0, left)
	}
	r.Moves, r.BytesMoved = w.moved()
	if w.countsShards {
		r.BytesLowerBound, r.BytesTotal = 0, w.totalBytes()
	}
	shards, bytes := w.leastForSparse()
	r.MovesLowerBound, r.BytesLowerBound = r.MovesLowerBound+shards, r.BytesLowerBound+bytes
	r.Upmaps, r.UpmapPairs = w.upmaps()
	r.Hints, r.Pinned = w.hints(len(r.Upmaps) > 0), w.pinned()
	return r
}

// balanceGroups balances each group, and returns the unused move budget.
func (w *world) balanceGroups(r *Balance, o BalanceOptions) (left int64) {
	left = int64(o.MaxMoves)
	for _, g := range w.groups() {
		before := g.usableFraction()
		res := w.balanceGroup(g, o, left)
		left -= res.moves
		if g.hasWeightMismatch() {
			res.before, res.after = before, g.usableFraction()
			res.bound = max(res.after, g.usableFractionAt(res.bound))
		}
		if res.bound < r.Bound || r.LimitedBy == "" {
			r.LimitedBy = res.limitedBy
		}
		r.UsableBefore, r.UsableAfter, r.Bound = min(r.UsableBefore, res.before), min(r.UsableAfter, res.after), min(r.Bound, res.bound)
		r.MovesLowerBound += res.leastMoves
		r.BytesLowerBound += res.leastLoad
		r.BytesTotal += g.total
		for _, part := range g.splitByClass() { // balance the other device classes, even if the fullest one limits the capacity
			if o.MaxMoves > 0 && left <= 0 {
				break
			}
			more := w.balanceGroup(part, o, left)
			left -= more.moves
			r.MovesLowerBound += more.leastMoves
			r.BytesLowerBound += more.leastLoad
			if res.moves == 0 && more.moves > 0 && res.bound <= r.Bound {
				r.LimitedBy = "pools that reach only some of the OSDs, and fill those: the other OSDs are evened out among themselves"
			}
		}
	}
	return left
}

// balanceGroup plans the moves for a group, provided that the gain justifies them.
func (w *world) balanceGroup(g *group, o BalanceOptions, left int64) groupResult {
	from := g.save()
	start := from
	if o.since != nil {
		start = g.saveFrom(o.since)
	}
	old := w.old
	defer func() { w.old = old }()
	// tune measures moves against w.old. After a change, a shard that leaves its CRUSH placement needs an upmap pair.
	if o.since == nil && !g.even {
		w.old = slices.Clone(w.cur)
	}
	res := g.balance(start, o.MaxMoves > 0, left)
	if g.isWorthMoving(from, res) {
		return res
	}
	if o.MaxMoves > 0 { // if a plan needs many moves, the first few alone may bring no gain
		some := g.save()
		g.load(from)
		if all := g.balance(start, false, 0); g.isWorthMoving(from, all) {
			g.load(some)
			return res
		}
	}
	_, load := g.change(from)
	g.load(from)
	res.limitedBy = fmt.Sprintf("what moves gain: to move %s of the data would make %s more of the capacity usable",
		percent(float64(load)/float64(g.total)), percent(max(0, res.after-res.before)))
	res.after = res.before
	res.leastMoves, res.leastLoad = g.change(start)
	res.moves = res.leastMoves
	return res
}

// minGainRatio is the minimum ratio of capacity gained to data moved. For example, a plan that moves 10 % of the data must gain at least
// 2.5 % of the capacity. Plans for unbalanced clusters reach a ratio of at least 1.
const minGainRatio = 0.25

// isWorthMoving reports whether a plan gains enough for the data that it moves. Data that must leave its OSDs moves in any case.
func (g *group) isWorthMoving(from *savedPlacement, r groupResult) bool {
	_, load := g.change(from)
	return r.after-r.before >= minGainRatio*float64(load)/float64(max(1, g.total)) || slices.ContainsFunc(from.places, g.isRemoved)
}

// resetRemovedOSDPGs restores the CRUSH placement of PGs that are on removed OSDs and in no group. These belong to empty pools.
func (w *world) resetRemovedOSDPGs() {
	for i := range w.pgs {
		if p := &w.pgs[i]; slices.ContainsFunc(w.places(p), w.isRemoved) && !slices.ContainsFunc(w.basePlaces(p), w.isRemoved) {
			copy(w.places(p), w.basePlaces(p))
		}
	}
}

// moved counts the shards and bytes that the plan moves.
func (w *world) moved() (shards, bytes int64) {
	for i := range w.pgs {
		p := &w.pgs[i]
		n := p.differing(w.places(p), w.oldPlaces(p))
		shards, bytes = shards+n, bytes+n*p.bytes
	}
	return shards, bytes
}

// groupResult is a group's part of a Balance.
type groupResult struct {
	before, after, bound  float64
	leastMoves, leastLoad int64
	moves                 int64
	limitedBy             string
}

// levelFactors are the levels to try in order, as multiples of the lowest level. If shards differ in size, the lowest level is rarely
// reachable, and the last tenths of a percent cost the most moves.
var levelFactors = []float64{
	1, 1.0005, 1.001, 1.0015, 1.002, 1.0025, 1.003, 1.0035, 1.004, 1.0045, 1.005, 1.006, 1.008, 1.01, 1.015, 1.02, 1.03, 1.05, 1.1,
}

// maxMovesFactor limits a plan's moves, as a multiple of the minimum. If a plan exceeds the limit, a slightly less balanced plan is
// preferred. This only matters if shards differ in size.
const maxMovesFactor = 1.06

// balance plans for a group. Moves are counted from the placement in start.
func (g *group) balance(start *savedPlacement, limited bool, most int64) groupResult {
	b := g.newBound()
	lowest := g.lowest(b)
	r := groupResult{before: g.usable(), bound: min(1, g.mean()/lowest)}
	if g.isBalanced(lowest) {
		r.after = r.before
		r.limitedBy = fmt.Sprintf("nothing that is worth a move: it is as near to the bound of %s as plans come", percent(r.bound))
		if r.leastMoves, r.leastLoad = g.change(start); r.leastMoves > 0 {
			load, shards := g.minMoves(start, lowest)
			r.leastMoves, r.leastLoad = min(r.leastMoves, shards), min(r.leastLoad, load)
		}
		return r
	}
	r.leastLoad, r.leastMoves = g.minMoves(start, lowest)
	level := lowest
	if limited && r.leastMoves > most {
		level = g.affordableLevel(lowest, most)
	}
	proven := g.searchUntilStable(start, level, r.leastLoad, r.leastMoves)
	g.evict()
	if proven && level == lowest {
		r.leastMoves = g.changed(start)
		r.leastLoad = r.leastMoves * g.unit
	} else if g.even && g.changed(start) > r.leastMoves {
		r.leastLoad = max(r.leastLoad, g.pricedBySteps(g.caps(lowest), g.changed(start)*g.unit))
		r.leastMoves = (r.leastLoad + g.unit - 1) / max(1, g.unit)
	}
	if !limited {
		g.tune(start, lowest, r.leastLoad)
	}
	for limited && g.changed(start) > most {
		level *= 1.002
		g.load(start)
		g.newSolver(g.caps(level)).solve()
		if level > 2*g.fullest() {
			g.load(start)
			break
		}
	}
	g.evict()
	r.after, r.moves = g.usable(), g.changed(start)
	r.limitedBy = g.explainLimit(b, r, lowest, limited && level > lowest)
	return r
}

// minMoves returns the minimum load and the minimum number of shards that any plan must move to reach the lowest level. If shards differ in
// size, a plan only has to come close to that level. Moves are counted from the given starting placement.
func (g *group) minMoves(start *savedPlacement, lowest float64) (load, shards int64) {
	load, shards = g.excess(g.caps(lowest))
	load = max(load, g.refit(lowest*levelTolerance))
	// Shards that have already moved can move again at no cost.
	n, gone := g.change(start)
	load, shards = max(0, load-gone), max(0, shards-n)
	if !g.even {
		load = max(load, g.pricedBound(g.caps(lowest*levelTolerance)))
	}
	return load, shards
}

// isBalanced reports whether all OSDs are close to the lowest level, for shards that differ in size or move together. Its tolerance is
// slightly wider than tune's, so that planning again after a plan finds nothing to do.
func (g *group) isBalanced(lowest float64) bool {
	if g.even && !slices.ContainsFunc(g.members, (*pool).bundled) {
		return false
	}
	return !slices.ContainsFunc(g.ids, func(o int32) bool {
		return float64(g.osds[o].load) > lowest*levelTolerance*1.0005*g.osds[o].weight
	})
}

// levelTolerance is the tolerance around the lowest level, as a factor.
const levelTolerance = 1.002

// maxSearches limits how often a search restarts from its last result.
const maxSearches = 6

// searchUntilStable repeats the search until it stops improving, so that planning again after the plan finds nothing to do.
func (g *group) searchUntilStable(start *savedPlacement, lowest float64, leastLoad, leastMoves int64) (proven bool) {
	from := g.save()
	for range maxSearches {
		was := g.usable()
		proven = g.search(start, from, lowest, leastLoad, leastMoves)
		if g.even || g.usable() < was+1e-6 {
			return proven
		}
		from = g.save()
	}
	return proven
}

// search tries levels from the lowest up, and keeps the first plan that succeeds with few enough moves. If there is no such plan, it keeps
// the most balanced plan and improves it with polish. It reports whether the plan reaches the lowest level with provably the fewest moves.
// Moves are counted from the first placement argument, and the search begins at the second.
func (g *group) search(start, from *savedPlacement, lowest float64, leastLoad, leastMoves int64) (proven bool) {
	best, bestUsable := from, g.usable()
	for _, factor := range levelFactors {
		g.load(from)
		s := g.newSolver(g.caps(lowest * factor))
		ok := s.solve()
		shards, load := g.change(start)
		if ok && g.even {
			return shards > leastMoves && s.refine() && factor == 1
		}
		if u := g.usable(); u > bestUsable {
			best, bestUsable = g.save(), u
		}
		if ok && float64(load) <= maxMovesFactor*float64(leastLoad) {
			best = g.save()
			break
		}
	}
	g.load(best)
	if !g.even {
		_, load := g.change(start)
		g.polish(start, lowest, max(load, int64(maxMovesFactor*float64(leastLoad))))
	}
	return false
}

// affordableLevel returns the lowest level whose minimum number of moves fits within the given budget.
func (g *group) affordableLevel(lowest float64, most int64) float64 {
	high := g.fullest()
	low := lowest
	for range 40 {
		mid := (low + high) / 2
		if _, n := g.excess(g.caps(mid)); n <= most {
			high = mid
		} else {
			low = mid
		}
	}
	return high
}

// explainLimit explains what limits the group's usable capacity.
func (g *group) explainLimit(b *bound, r groupResult, lowest float64, cut bool) string {
	switch {
	case cut:
		return fmt.Sprintf("the number of moves allowed; %d moves would reach %s", r.leastMoves, percent(r.bound))
	case r.after < r.bound*0.9999 && g.even:
		return fmt.Sprintf("rules that move several shards at once: no plan was found that comes closer to the bound of %s", percent(r.bound))
	case r.after < r.bound*0.9999:
		return fmt.Sprintf("shards of different sizes that do not fit any better: the bound of %s is not quite within reach", percent(r.bound))
	}
	if text := g.describeFullOSD(lowest); text != "" {
		return text
	}
	if text := g.describeTightBucket(b, lowest, tightBucketInPlan); text != "" {
		return text
	}
	if r.bound > 0.99999 {
		return "nothing: the OSDs are as even as can be"
	}
	return "placement groups are placed whole: more of them would even out further"
}

// describeFullOSD names an OSD that cannot take its fair share of the data because of the nearfull or backfillfull ratio.
func (g *group) describeFullOSD(lowest float64) string {
	for _, o := range g.ids {
		if float64(g.maxLoad(o)) < lowest*g.osds[o].weight*0.999 {
			ratio := "nearfull"
			if g.crowded {
				ratio = "backfillfull"
			}
			return fmt.Sprintf("the %s ratio: %s may not be filled to its part", ratio, g.name(o))
		}
	}
	return ""
}

// Formats for describeTightBucket. tightBucketInPlan is hashed into plan IDs, so its wording must not change.
const (
	tightBucketInPlan        = "%s caps at %d of %d places of every PG of pool %s, which is %s of what its size asks for"
	tightBucketInExplanation = "the CRUSH rule limits %s to %d of the %d shards of each PG of pool %s, which is %s of its share by weight"
)

// describeTightBucket names a bucket that holds the maximum that a rule allows, although its OSDs have room.
func (g *group) describeTightBucket(b *bound, lowest float64, format string) string {
	caps := g.caps(lowest)
	if !b.feasible(caps) {
		return ""
	}
	for _, in := range b.inner {
		if b.arcs[in.arc^1].left < b.full[in.arc] {
			continue // the bucket holds less than the rule allows
		}
		var below, held float64
		for i, o := range g.ids {
			if in.pool.rule.containsOSD(in.bucket, o) {
				below += lowest * g.osds[o].weight
				held += float64((b.arcCapacity(caps[i]) - b.arcs[b.sinks[i]].left) / b.scale)
			}
		}
		if held < below*0.999-float64(g.unit) {
			return fmt.Sprintf(format, g.name(in.bucket), in.each, in.pool.Size, in.pool.Name, percent(held/below))
		}
	}
	return ""
}

// containsOSD reports whether an OSD is inside one of the rule's buckets.
func (r *rule) containsOSD(bucket, o int32) bool {
	for _, b := range r.blocks {
		for _, l := range b.levels {
			if l.parent[o] == bucket {
				return true
			}
		}
	}
	return false
}

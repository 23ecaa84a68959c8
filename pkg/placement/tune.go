package placement

import (
	"math"
	"slices"
)

const (
	// tuneTargetFactor is the level that tune aims for, as a multiple of the lowest level. lowMoveBudget is tune's move budget, as a
	// multiple of the minimum bytes to move. highMoveBudget applies if tune fails with the low budget.
	tuneTargetFactor              = 1.00198
	lowMoveBudget, highMoveBudget = 1.008, 1.028
	// swapCandidates is the number of shards considered as the counterpart of a swap.
	swapCandidates = 6
	// maxTune limits the number of proposals in the shortest kind of search. The limit corresponds to about two seconds.
	maxTune = 2_500_000
	// maxBundleTune is the limit with bundles, whose proposals take longer.
	maxBundleTune = 600_000
	// manyShards is the number of shards above which a second search is too expensive.
	manyShards = 100_000
)

// tuner continues the search when single moves no longer help, which happens with shards that differ in size or that move together. It uses
// simulated annealing (Kirkpatrick 1983) with a fixed seed, so results are reproducible. The energy of a plan is in bytes: the load above
// the level on all OSDs, plus the moves beyond the budget.
type tuner struct {
	*solver
	attempt
	held   [][]int32 // by OSD: its shards, as indexes into world.cur
	at     []int32   // by shard: its index in the held field
	owner  []int32   // by shard: its PG
	all    []int32   // shards that may move
	moved  []int32   // shards that have left their old OSD
	atMove []int32   // by shard: its index in the moved field, or -1
	state  uint64    // the state of the random number generator
	bytes  int64     // the moved bytes
	most   int64     // the budget for moved bytes
	over   int64     // the total load above the level
	heat   float64   // the temperature, in bytes
	offers *pricer   // computes the cost of each OSD for a PG
}

func (g *group) newTuner(lowest float64) *tuner {
	level := lowest
	if !g.even {
		level *= tuneTargetFactor
	}
	t := &tuner{solver: g.newSolver(g.caps(level)), held: make([][]int32, len(g.osds)), state: 0x9e3779b97f4a7c15}
	t.offers = &pricer{group: g, price: make([]float64, len(g.osds)), leaves: map[*block][]leaf{}}
	t.at, t.owner, t.atMove = make([]int32, len(g.cur)), make([]int32, len(g.cur)), make([]int32, len(g.cur))
	for _, p := range g.members {
		for i := p.first; i < p.end; i++ {
			q := &g.pgs[i]
			for place, o := range g.places(q) {
				s := q.at + int32(place)
				t.owner[s], t.atMove[s] = int32(i), -1
				if q.frozen || q.size == 0 || !g.isOSD(o) || !g.in[o] {
					continue
				}
				t.all = append(t.all, s)
				t.addShard(s, o)
			}
		}
	}
	for _, o := range g.ids {
		t.over += max(0, -t.slack(o))
	}
	return t
}

// addShard adds a shard to an OSD's list. If the shard has left its old OSD, it also adds the shard to the moved list.
func (t *tuner) addShard(s, o int32) {
	t.at[s] = int32(len(t.held[o]))
	t.held[o] = append(t.held[o], s)
	if t.foreign(t.shard(s), o) > 0 {
		t.atMove[s] = int32(len(t.moved))
		t.moved = append(t.moved, s)
	}
}

// removeShard undoes addShard.
func (t *tuner) removeShard(s, o int32) {
	list := t.held[o]
	last := list[len(list)-1]
	list[t.at[s]], t.at[last] = last, t.at[s]
	t.held[o] = list[:len(list)-1]
	if i := t.atMove[s]; i >= 0 {
		last := t.moved[len(t.moved)-1]
		t.moved[i], t.atMove[last] = last, i
		t.moved, t.atMove[s] = t.moved[:len(t.moved)-1], -1
	}
}

func (t *tuner) shard(s int32) shard {
	return shard{t.owner[s], s - t.pgs[t.owner[s]].at}
}

// next returns a pseudo-random number (xorshift64*, Vigna 2016).
func (t *tuner) next() uint64 {
	t.state ^= t.state >> 12
	t.state ^= t.state << 25
	t.state ^= t.state >> 27
	return t.state * 0x2545f4914f6cdd1d
}

// randomBelow returns a pseudo-random number from 0 to n-1.
func (t *tuner) randomBelow(n int) int { return int((t.next() >> 33) * uint64(n) >> 31) }

// search makes proposals until the energy is 0 or the limit is reached, and returns the best state.
func (t *tuner) search() *savedPlacement {
	best, least := t.save(), t.energy(t.over, t.bytes)
	var mean float64
	for _, s := range t.all {
		mean += float64(t.pgs[t.owner[s]].size)
	}
	mean /= float64(max(1, len(t.all)))
	rounds := min(maxTune, 2000*len(t.all))
	if slices.ContainsFunc(t.members, (*pool).bundled) {
		rounds = min(rounds, maxBundleTune)
	}
	rounds *= t.durationFactor
	next := rounds / 2
	cooling := math.Pow(t.cold/t.hot, 1/float64(rounds))
	t.heat = mean * t.hot / cooling
	for i := 0; i < rounds && least > 0; i++ {
		t.heat *= cooling
		if !t.propose() {
			continue
		}
		// Saving a state is expensive, and states from the first half of the search would be superseded anyway.
		if e := t.energy(t.over, t.bytes); e < least && (e == 0 || i >= next) {
			best, least, next = t.save(), e, i+rounds/500
		}
	}
	if t.energy(t.over, t.bytes) < least {
		return t.save()
	}
	return best
}

// energy returns the cost that the search minimizes.
func (t *tuner) energy(over, bytes int64) float64 {
	return float64(over + max(0, bytes-t.most))
}

// relocation is one shard's part of a proposal.
type relocation struct{ shard, to int32 }

// propose makes one proposal, and applies it if it is accepted.
func (t *tuner) propose() bool {
	kind := t.randomBelow(12)
	switch {
	case kind >= 10:
		return t.proposeTrade()
	case kind >= 8:
		return t.proposeInstead()
	}
	s := t.pick(kind)
	if s == none {
		return false
	}
	x := t.shard(s)
	if t.bundled(x) && t.randomBelow(2) == 0 {
		if p := &t.pgs[x.pg]; !p.pool.positional && t.randomBelow(2) == 0 {
			return t.proposeRemap(p)
		}
		return t.proposeBundle(x)
	}
	to := t.target(s, kind)
	if to == none || to == t.cur[s] || !t.osds[to].acceptsShards || !t.in[to] {
		return false
	}
	if kind%2 == 0 {
		return t.try(t.energyAfter(t.cur[s], to, t.effectOf(s, to), effect{}), relocation{s, to})
	}
	return t.tryBest(s, to, t.held[to], func(int32) bool { return true })
}

// tryBest proposes moving a shard to an OSD in exchange for another shard. It picks that other shard as the best of a few eligible
// candidates from list.
func (t *tuner) tryBest(s, to int32, list []int32, may func(int32) bool) bool {
	if len(list) == 0 {
		return false
	}
	best, least := none, math.Inf(1)
	i, from, out := t.randomBelow(len(list)), t.cur[s], t.effectOf(s, to)
	for range min(swapCandidates, len(list)) {
		y := list[i]
		if i++; i == len(list) {
			i = 0
		}
		if t.owner[y] == t.owner[s] || !may(y) {
			continue
		}
		if e := t.energyAfter(from, to, out, t.effectOf(y, from)); e < least {
			best, least = y, e
		}
	}
	if best == none {
		return false
	}
	return t.try(least, relocation{s, to}, relocation{best, from})
}

// proposeTrade swaps the targets of two shards that have already moved, so the number of moves does not grow.
func (t *tuner) proposeTrade() bool {
	if len(t.moved) == 0 {
		return false
	}
	s := t.moved[t.randomBelow(len(t.moved))]
	best, least := none, math.Inf(1)
	for range swapCandidates {
		y := t.moved[t.randomBelow(len(t.moved))]
		if t.owner[y] == t.owner[s] || t.cur[y] == t.cur[s] {
			continue
		}
		if e := t.energyAfter(t.cur[s], t.cur[y], t.effectOf(s, t.cur[y]), t.effectOf(y, t.cur[s])); e < least {
			best, least = y, e
		}
	}
	return best != none && t.try(least, relocation{s, t.cur[best]}, relocation{best, t.cur[s]})
}

// proposeInstead returns a moved shard to its old OSD, and moves a different shard off that OSD instead.
func (t *tuner) proposeInstead() bool {
	if len(t.moved) == 0 {
		return false
	}
	s := t.moved[t.randomBelow(len(t.moved))]
	home := t.home(s)
	if home == none || !t.in[home] || !t.osds[home].acceptsShards {
		return false
	}
	return t.tryBest(s, home, t.held[home], func(y int32) bool { return t.atMove[y] < 0 })
}

// home returns an OSD that the shard's PG has left, or none.
func (t *tuner) home(s int32) int32 {
	p := &t.pgs[t.owner[s]]
	if p.pool.positional {
		return t.osdOr(t.oldPlaces(p)[s-p.at])
	}
	for _, o := range t.oldPlaces(p) {
		if !slices.Contains(t.places(p), o) {
			return t.osdOr(o)
		}
	}
	return none
}

// pick chooses a shard. Depending on kind, that is a shard that has moved, a shard on an overfull OSD, or any shard.
func (t *tuner) pick(kind int) int32 {
	switch {
	case kind < 3 && len(t.moved) > 0:
		return t.moved[t.randomBelow(len(t.moved))]
	case kind < 6:
		held := t.held[t.pickOverfullOSD()]
		if len(held) == 0 {
			return none
		}
		return held[t.randomBelow(len(held))]
	default:
		return t.all[t.randomBelow(len(t.all))]
	}
}

// pickOverfullOSD returns a random OSD, preferring one above the level.
func (t *tuner) pickOverfullOSD() int32 {
	o := t.ids[t.randomBelow(len(t.ids))]
	for range 8 {
		if t.slack(o) < 0 {
			break
		}
		o = t.ids[t.randomBelow(len(t.ids))]
	}
	return o
}

// target chooses a destination for a shard: its old OSD, or a random one.
func (t *tuner) target(s int32, kind int) int32 {
	if kind == 0 && t.atMove[s] >= 0 {
		p := &t.pgs[t.owner[s]]
		old := t.oldPlaces(p)
		if p.pool.positional {
			return t.osdOr(old[s-p.at])
		}
		return t.osdOr(old[t.randomBelow(len(old))])
	}
	return t.ids[t.randomBelow(len(t.ids))]
}

func (t *tuner) osdOr(o int32) int32 {
	if !t.isOSD(o) {
		return none
	}
	return o
}

// effect is the load that a relocation shifts, and its change in the moved bytes.
type effect struct{ load, bytes int64 }

// effectOf is like extra, but takes from the moved list whether the shard has left its old OSD.
func (t *tuner) effectOf(s, to int32) effect {
	x := t.shard(s)
	size, cost := t.size(x), int64(t.foreign(x, to))
	if t.atMove[s] >= 0 {
		cost--
	}
	return effect{size, size * cost}
}

// energyAfter returns the energy after one shard has gone from an OSD to another, and a second one, if any, has come back.
func (t *tuner) energyAfter(from, to int32, out, back effect) float64 {
	gone := out.load - back.load
	return t.energy(t.over+t.overWith(from, -gone)+t.overWith(to, gone), t.bytes+out.bytes+back.bytes)
}

// overWith returns the change in an OSD's excess after adding the given load.
func (t *tuner) overWith(o int32, more int64) int64 {
	slack := t.slack(o)
	return max(0, more-slack) - max(0, -slack)
}

// accepts reports whether a proposal with that energy is accepted.
func (t *tuner) accepts(energy float64) bool {
	return t.acceptsIncrease(energy - t.energy(t.over, t.bytes))
}

// acceptsIncrease reports whether an increase in energy is accepted at the current temperature.
func (t *tuner) acceptsIncrease(worse float64) bool {
	if worse <= 0 {
		return true
	}
	// exp(-x) is below 1/(1+x+x²/2), which rejects most proposals without the costly function.
	chance, x := float64(t.next()>>11)/(1<<53), worse/t.heat
	return chance*(1+x+x*x/2) < 1 && chance < math.Exp(-x)
}

// try applies a move or a swap, if the resulting energy is accepted and the rules allow it.
func (t *tuner) try(energy float64, list ...relocation) bool {
	if !t.accepts(energy) {
		return false
	}
	for _, r := range list {
		if !t.allowed(t.shard(r.shard), r.to) {
			return false
		}
	}
	for _, r := range list {
		t.relocate(r)
	}
	return true
}

// relocate moves a shard and updates the totals.
func (t *tuner) relocate(r relocation) {
	from, x := t.cur[r.shard], t.shard(r.shard)
	size := t.size(x)
	t.over += t.overWith(from, -size)
	t.osds[from].load -= size
	t.over += t.overWith(r.to, size)
	t.osds[r.to].load += size
	t.bytes += size * int64(t.foreign(x, r.to)-t.foreign(x, from))
	t.removeShard(r.shard, from)
	t.cur[r.shard] = r.to
	t.addShard(r.shard, r.to)
}

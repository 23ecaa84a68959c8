package placement

import (
	"cmp"
	"slices"
)

// shard is one position of one PG.
type shard struct{ pg, place int32 }

// solver moves the shards of one group, in world.cur, until no OSD exceeds its cap. Senders are the OSDs that exceed their cap at the
// start. Only senders lose their original shards, and no OSD grows beyond its cap, so a solution moves only the load that must leave the
// senders.
type solver struct {
	*group
	cap           []int64   // each OSD's maximum load, indexed by OSD
	sender        []bool    // whether each OSD is a sender, indexed by OSD
	own           [][]shard // by OSD: a sender's original shards, upmapped ones first
	received      [][]shard // by OSD: the shards moved to it, even if they have left again
	primaries     []int     // by OSD: the number of PGs of which it is the primary
	fairPrimaries []float64 // by OSD: its fair number of primaries, by weight
	wide          bool      // if true, shards of non-sender OSDs may move too
}

// newSolver creates a solver. caps is in the order of the group's OSDs.
func (g *group) newSolver(caps []int64) *solver {
	s := &solver{
		group: g, cap: make([]int64, len(g.osds)), sender: make([]bool, len(g.osds)),
		own: make([][]shard, len(g.osds)), received: make([][]shard, len(g.osds)),
	}
	for i, o := range g.ids {
		s.cap[o] = caps[i]
		s.sender[o] = g.osds[o].load > caps[i]
	}
	s.countPrimaries()
	s.list(func(o int32) bool { return s.sender[o] })
	return s
}

// list sorts the shards of the selected OSDs into the order in which they should move. Upmapped shards come first, because moving them
// needs no new pair. Next come shards that move anyway, and then the rest. A primary stays the primary when it moves. So within each of
// these three classes, an OSD with too many primaries gives its primaries away first, and other OSDs give their primaries away last.
func (s *solver) list(wanted func(int32) bool) {
	for class := range 3 {
		for _, first := range []bool{true, false} {
			for _, p := range s.members {
				for i := p.first; i < p.end; i++ {
					g := &s.pgs[i]
					if g.frozen || g.size == 0 {
						continue
					}
					for place, o := range s.places(g) {
						if s.isOSD(o) && s.in[o] && wanted(o) && ((place == 0) == s.exceedsPrimaries(o, 0)) == first && s.class(g, place) == class {
							s.own[o] = append(s.own[o], shard{int32(i), int32(place)})
						}
					}
				}
			}
		}
	}
}

// countPrimaries counts each OSD's primaries, and computes how many it should have according to its weight.
func (s *solver) countPrimaries() {
	s.primaries, s.fairPrimaries = make([]int, len(s.osds)), make([]float64, len(s.osds))
	pgs := 0
	for _, p := range s.members {
		for i := p.first; i < p.end; i++ {
			if o := s.places(&s.pgs[i])[0]; s.isOSD(o) {
				s.primaries[o]++
				pgs++
			}
		}
	}
	for o := range s.fairPrimaries {
		s.fairPrimaries[o] = float64(pgs) * s.osds[o].weight / s.weight
	}
}

// exceedsPrimaries reports whether an OSD would exceed its fair number of primaries after gaining the given number.
func (s *solver) exceedsPrimaries(o int32, more int) bool {
	return float64(s.primaries[o]+more) > s.fairPrimaries[o]
}

// class ranks a shard by the cost of moving it.
func (s *solver) class(p *pg, place int) int {
	switch {
	case s.isUpmapped(p, place):
		return 0
	case s.foreign(shard{s.index(p), int32(place)}, s.places(p)[place]) > 0:
		return 1
	default:
		return 2
	}
}

// isUpmapped reports whether a shard is on an OSD that CRUSH did not choose.
func (s *solver) isUpmapped(p *pg, place int) bool {
	o, base := s.places(p)[place], s.basePlaces(p)
	if p.pool.positional {
		return base[place] != o
	}
	return !slices.Contains(base, o)
}

func (s *solver) at(x shard) int32 { return s.cur[int(s.pgs[x.pg].at)+int(x.place)] }

func (s *solver) size(x shard) int64 { return s.pgs[x.pg].size }

// slack returns how much load an OSD can still take before it reaches its cap.
func (s *solver) slack(o int32) int64 { return s.cap[o] - s.osds[o].load }

// allowed reports whether a shard may move to an OSD: the rule must allow it, and upmap pairs must be able to express it.
func (s *solver) allowed(x shard, to int32) bool {
	p := &s.pgs[x.pg]
	return s.osds[to].acceptsShards && s.in[to] && s.fitsPairs(x, to) && p.pool.rule.allows(s.places(p), int(x.place), to)
}

// fitsPairs reports whether upmap pairs can put an OSD into a shard's position. In a positional pool, if CRUSH assigns that OSD to another
// position, a pair must first replace the OSD in that position. That is impossible if several OSDs form a ring (see rings).
func (s *solver) fitsPairs(x shard, to int32) bool {
	p := &s.pgs[x.pg]
	if !p.pool.positional {
		return true
	}
	base, places := s.basePlaces(p), s.places(p)
	at := slices.Index(base, to)
	if at == int(x.place) {
		return true
	}
	for range places {
		if at < 0 {
			return true
		}
		if at == int(x.place) {
			return false
		}
		at = slices.Index(base, places[at])
	}
	return false
}

// fitsAnyOrder is like fitsPairs, but independent of the PG's other positions.
func (s *solver) fitsAnyOrder(x shard, to int32) bool {
	p := &s.pgs[x.pg]
	at := slices.Index(s.basePlaces(p), to)
	return !p.pool.positional || at < 0 || at == int(x.place)
}

func (s *solver) move(x shard, to int32) {
	size := s.size(x)
	i := int(s.pgs[x.pg].at) + int(x.place)
	s.osds[s.cur[i]].load -= size
	if x.place == 0 {
		s.primaries[s.cur[i]]--
		s.primaries[to]++
	}
	s.cur[i] = to
	s.osds[to].load += size
	s.received[to] = append(s.received[to], x)
}

// overfullOSDs lists the OSDs above their caps, by descending excess.
func (s *solver) overfullOSDs() []int32 {
	var list []int32
	for _, o := range s.ids {
		if s.slack(o) < 0 {
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, func(a, b int32) int { return cmp.Compare(s.slack(a), s.slack(b)) })
	return list
}

// receivers lists the OSDs with room, by descending room.
func (s *solver) receivers() []int32 {
	var list []int32
	for _, o := range s.ids {
		if s.slack(o) > 0 && s.osds[o].acceptsShards {
			list = append(list, o)
		}
	}
	slices.SortStableFunc(list, func(a, b int32) int { return cmp.Compare(s.slack(b), s.slack(a)) })
	return list
}

// solve moves shards, and reports whether all OSDs are within their caps afterwards.
func (s *solver) solve() bool {
	s.undoUpmaps()
	s.undoMoves()
	for _, strict := range []bool{true, false} {
		s.moveBundles(strict)
		if s.even {
			s.solveEven()
		} else {
			s.solveUneven()
		}
	}
	return len(s.overfullOSDs()) == 0
}

// undoUpmaps moves upmapped shards of senders back to CRUSH's choice, which also saves a pair.
func (s *solver) undoUpmaps() {
	for _, o := range s.ids {
		if !s.sender[o] {
			continue
		}
		for _, x := range s.own[o] {
			p := &s.pgs[x.pg]
			if s.slack(o) >= 0 || !s.isUpmapped(p, int(x.place)) {
				break // upmapped shards come first in the list
			}
			for i, home := range s.basePlaces(p) {
				if p.pool.positional && i != int(x.place) || !s.isOSD(home) {
					continue
				}
				if s.slack(home) >= p.size && s.allowed(x, home) {
					s.move(x, home)
					break
				}
			}
		}
	}
}

// undoMoves returns moved shards of senders to their old OSDs, which saves a move.
func (s *solver) undoMoves() {
	for _, o := range s.ids {
		if !s.sender[o] {
			continue
		}
		for _, x := range s.own[o] {
			p := &s.pgs[x.pg]
			if s.slack(o) >= 0 {
				break
			}
			if s.at(x) != o || s.foreign(x, o) == 0 {
				continue
			}
			for i, was := range s.oldPlaces(p) {
				if p.pool.positional && i != int(x.place) || !s.isOSD(was) {
					continue
				}
				if s.slack(was) >= p.size && s.allowed(x, was) {
					s.move(x, was)
					break
				}
			}
		}
	}
}

// solveEven moves shards of equal size: greedily first, then by chains.
func (s *solver) solveEven() {
	s.greedy()
	for _, wide := range []bool{false, true} {
		s.widen(wide)
		for _, o := range s.overfullOSDs() {
			for s.slack(o) < 0 && s.augment(o) {
			}
		}
	}
	s.wide = false
}

// greedy moves shards of equal size to the receiving OSDs in round-robin order. Primaries do not go to OSDs that already have too many.
func (s *solver) greedy() {
	open, next := s.receivers(), 0
	for _, o := range s.overfullOSDs() {
		for _, x := range s.own[o] {
			if s.slack(o) >= 0 || len(open) == 0 {
				break
			}
			if s.at(x) != o {
				continue
			}
			for try := range open {
				i := (next + try) % len(open)
				to := open[i]
				if x.place == 0 && s.exceedsPrimaries(to, 1) || !s.allowed(x, to) {
					continue
				}
				s.move(x, to)
				next = i + 1
				if s.slack(to) < s.unit {
					open = slices.Delete(open, i, i+1)
					next = i
				}
				break
			}
		}
	}
}

// widen allows moving shards from OSDs that are not senders, which costs extra moves.
func (s *solver) widen(wide bool) {
	s.wide = wide
	if wide && len(s.overfullOSDs()) > 0 {
		for _, o := range s.ids {
			s.own[o] = nil
		}
		s.list(func(int32) bool { return true })
	}
}

// hop records how a search reached an OSD, namely which shard it moved there from which other OSD.
type hop struct {
	from  int32
	shard shard
	seen  bool
}

// augment finds the shortest chain of moves that takes one shard off an OSD. The last OSD in the chain has room. Each OSD in between passes
// on a shard that the solver moved to it earlier. Such a shard already counts as moved, so passing it on or returning it adds no move.
func (s *solver) augment(start int32) bool {
	hops := make([]hop, len(s.osds))
	hops[start].seen = true
	queue := []int32{start}
	for at := 0; at < len(queue); at++ {
		from := queue[at]
		shards := s.movable(from)
		for _, room := range []bool{true, false} {
			for _, to := range s.ids {
				if hops[to].seen || !s.osds[to].acceptsShards || (s.slack(to) >= s.unit) != room {
					continue
				}
				x, ok := s.pick(shards, to, hops, from, start)
				if !ok {
					continue
				}
				hops[to] = hop{from, x, true}
				if room {
					s.follow(hops, start, to)
					return true
				}
				queue = append(queue, to)
			}
		}
	}
	return false
}

// movable lists the shards that an OSD may pass on. For a sender these are its original shards, and for any other OSD the shards that it
// has received.
func (s *solver) movable(o int32) []shard {
	list := s.received[o]
	if s.sender[o] || s.wide {
		list = s.own[o]
	}
	if s.wide {
		list = append(slices.Clone(s.received[o]), list...)
	}
	existing := make([]shard, 0, len(list))
	for _, x := range list {
		if s.at(x) == o {
			existing = append(existing, x)
		}
	}
	return existing
}

// pick chooses a shard that may move to an OSD. It skips PGs that the chain already moves.
func (s *solver) pick(shards []shard, to int32, hops []hop, from, start int32) (shard, bool) {
	for _, x := range shards {
		if s.sender[to] && !s.wide && s.old[int(s.pgs[x.pg].at)+int(x.place)] != to {
			continue // a sender may only receive shards that it originally had
		}
		if s.allowed(x, to) && !onChain(hops, from, start, x.pg) {
			return x, true
		}
	}
	return shard{}, false
}

func onChain(hops []hop, at, start, pg int32) bool {
	for ; at != start; at = hops[at].from {
		if hops[at].shard.pg == pg {
			return true
		}
	}
	return false
}

// follow applies a chain's moves in reverse order.
func (s *solver) follow(hops []hop, start, end int32) {
	for at := end; at != start; at = hops[at].from {
		s.move(hops[at].shard, at)
	}
}

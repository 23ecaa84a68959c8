package placement

import (
	"cmp"
	"math"
	"slices"
)

// spreadSparse spreads each sparse pool over its OSDs in proportion to their weights. If limited is true, it moves no more than the given
// number of shards. It reports whether that limit stopped it before the work was done.
func (w *world) spreadSparse(limited bool, left int64) (cut bool) {
	if !limited {
		left = math.MaxInt64
	}
	total := make([]int, len(w.osds))
	var all []*spreader
	for _, p := range w.pools {
		if p.sparse {
			all = append(all, w.newSpreader(p, total))
		}
	}
	for _, s := range all {
		left = s.run(left)
		cut = cut || s.cut
	}
	return cut
}

// spreader evens out the number of one pool's shards per unit of weight. It moves as many shards as possible off the fullest OSD, and then
// continues with the next fullest. So if the rule keeps one OSD full, the others are still balanced. It stops only when no chain of moves
// helps, so a second run moves nothing.
type spreader struct {
	*world
	pool  *pool
	ids   []int32   // the OSDs that the pool's rule reaches
	open  []int32   // the subset of ids that accept shards
	on    [][]shard // by OSD: the pool's shards
	total []int     // by OSD: the shards of all sparse pools, used to break ties
	cut   bool
}

// transfer moves one shard.
type transfer struct {
	shard    shard
	from, to int32
}

// spreadSlack is the fraction of a shard that a move must gain, so that disks of nearly the same size do not trade shards.
const spreadSlack = 0.05

func (w *world) newSpreader(p *pool, total []int) *spreader {
	s := &spreader{world: w, pool: p, on: make([][]shard, len(w.osds)), total: total}
	for o := range w.osds {
		if p.reaches(w, o) {
			s.ids = append(s.ids, int32(o))
		}
	}
	s.open = slices.DeleteFunc(slices.Clone(s.ids), func(o int32) bool { return !w.osds[o].acceptsShards || w.isNearFull(o) })
	for i := p.first; i < p.end; i++ {
		for place, o := range w.places(&w.pgs[i]) {
			if w.isOSD(o) {
				s.on[o] = append(s.on[o], shard{int32(i), int32(place)})
				total[o]++
			}
		}
	}
	return s
}

// level returns the number of the pool's shards on an OSD per unit of weight, after adding the given number of shards.
func (s *spreader) level(o int32, more float64) float64 {
	return (float64(len(s.on[o])) + more) / s.osds[o].weight
}

// run moves shards until the pool is balanced or the move budget is used up, and returns the remaining budget. It tries single moves before
// chains of moves.
func (s *spreader) run(left int64) int64 {
	for chains := false; ; {
		moved := false
		dead := make([]bool, len(s.osds)) // OSDs from which no chain leads to an emptier OSD
		for from := s.fullest(dead); from != none; from = s.fullest(dead) {
			path := s.find(from, dead, chains)
			if len(path) == 0 {
				dead[from] = true
				continue
			}
			if s.cut = int64(len(path)) > left; s.cut {
				return left
			}
			s.move(path)
			left, moved = left-int64(len(path)), true
		}
		if chains && !moved {
			return left
		}
		chains = true
	}
}

// fullest returns the OSD with the highest level. It ignores OSDs without shards, and OSDs that the find method has marked as dead ends.
func (s *spreader) fullest(dead []bool) int32 {
	best := none
	for _, o := range s.ids {
		if dead[o] || len(s.on[o]) == 0 {
			continue
		}
		if best == none || cmp.Or(cmp.Compare(s.level(o, 0), s.level(best, 0)), cmp.Compare(s.total[o], s.total[best])) > 0 {
			best = o
		}
	}
	return best
}

// find searches breadth-first for a chain of moves that takes one shard off the start OSD and adds one to an OSD that remains less full. If
// there is no such chain, it also marks the visited OSDs as dead ends, because they are emptier than the start OSD and cannot reach any
// further OSDs.
func (s *spreader) find(start int32, dead []bool, chains bool) []transfer {
	limit := s.level(start, -spreadSlack)
	if len(s.open) == 0 {
		return nil
	}
	emptiest := slices.MinFunc(s.open, s.sortByNextLevel)
	if s.level(emptiest, 1) >= limit {
		return nil
	}
	if home, found := s.findUpmapUndo(start, limit); found {
		return []transfer{home}
	}
	if one, found := s.pick(start, emptiest, nil); found { // the usual case, which needs no sorting
		return []transfer{{one, start, emptiest}}
	}
	open := slices.DeleteFunc(slices.Clone(s.open), func(o int32) bool {
		return o == start || chains && dead[o] || !chains && s.level(o, 1) >= limit
	})
	slices.SortStableFunc(open, s.sortByNextLevel)
	paths := map[int32][]transfer{start: nil}
	for queue := []int32{start}; len(queue) > 0; queue = queue[1:] {
		from, rest := queue[0], open[:0]
		for _, to := range open {
			one, found := s.pick(from, to, paths[from])
			if !found {
				rest = append(rest, to)
				continue
			}
			paths[to] = append(slices.Clone(paths[from]), transfer{one, from, to})
			if s.level(to, 1) < limit {
				return paths[to]
			}
			queue = append(queue, to)
		}
		open = rest
	}
	for o := range paths {
		dead[o] = true
	}
	return nil
}

// sortByNextLevel orders OSDs by their level with one more shard.
func (s *spreader) sortByNextLevel(a, b int32) int {
	return cmp.Or(cmp.Compare(s.level(a, 1), s.level(b, 1)), cmp.Compare(s.total[a], s.total[b]))
}

// findUpmapUndo finds a move that removes an upmap. The target is the emptiest OSD below the limit that CRUSH chose for one of the shards.
func (s *spreader) findUpmapUndo(from int32, limit float64) (best transfer, found bool) {
	for _, one := range s.on[from] {
		base := s.basePlaces(&s.pgs[one.pg])
		if slices.Contains(base, from) {
			continue
		}
		for _, to := range base {
			if s.isOSD(to) && s.osds[to].acceptsShards && !s.isNearFull(to) && s.level(to, 1) < limit && s.allows(one, to) {
				best, found, limit = transfer{one, from, to}, true, s.level(to, 1)
			}
		}
	}
	return best, found
}

// pick chooses the shard whose move needs the fewest upmap pairs. A path moves each PG at most once.
func (s *spreader) pick(from, to int32, path []transfer) (best shard, found bool) {
	least := math.MaxInt
	for _, one := range s.on[from] {
		base, pairs := s.basePlaces(&s.pgs[one.pg]), 0
		if slices.Contains(base, from) {
			pairs++
		}
		if slices.Contains(base, to) {
			pairs--
		}
		if pairs < least && !slices.ContainsFunc(path, func(h transfer) bool { return h.shard.pg == one.pg }) && s.allows(one, to) {
			best, least, found = one, pairs, true
		}
	}
	return best, found
}

// allows reports whether the rule allows a shard on an OSD, and upmaps can put it there.
func (s *spreader) allows(one shard, to int32) bool {
	p := &s.pgs[one.pg]
	if p.frozen || !p.pool.rule.allows(s.places(p), int(one.place), to) {
		return false
	}
	if !p.pool.positional {
		return true
	}
	places := slices.Clone(s.places(p))
	places[one.place] = to
	return s.expressible(p, places)
}

func (s *spreader) move(path []transfer) {
	for _, h := range path {
		s.places(&s.pgs[h.shard.pg])[h.shard.place] = h.to
		s.on[h.from] = slices.DeleteFunc(s.on[h.from], func(one shard) bool { return one == h.shard })
		s.on[h.to] = append(s.on[h.to], h.shard)
		s.total[h.from]--
		s.total[h.to]++
	}
}

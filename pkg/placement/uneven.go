package placement

import (
	"cmp"
	"slices"
)

// solveUneven is the variant of solve for shards that differ in size. It picks a few shards that cover each sender's excess and packs them
// largest first. It then uses swaps to place the shards that did not fit.
func (s *solver) solveUneven() {
	for _, o := range s.overfullOSDs() {
		slices.SortStableFunc(s.own[o], func(a, b shard) int { return cmp.Compare(s.size(b), s.size(a)) })
	}
	parcels := s.parcels()
	slices.SortStableFunc(parcels, func(a, b shard) int { return cmp.Compare(s.size(b), s.size(a)) })
	for _, x := range parcels {
		s.place(x)
	}
	s.repair()
}

// parcels chooses the shards that leave the senders: the largest shards that fit into the excess, then the smallest shard that covers the
// rest.
func (s *solver) parcels() []shard {
	var all []shard
	for _, o := range s.overfullOSDs() {
		left := -s.slack(o)
		var last shard
		have := false
		for _, x := range s.own[o] {
			size := s.size(x)
			switch {
			case s.at(x) != o || left <= 0:
			case size <= left:
				all = append(all, x)
				left -= size
			default:
				last, have = x, true
			}
		}
		// Add the smallest shard that was skipped for being too large, because it covers the remainder. If no shard was skipped, the repair
		// method continues the search.
		if left > 0 && have {
			all = append(all, s.smallestCover(o, left, last, all))
		}
	}
	return all
}

// smallestCover returns the sender's smallest shard that has not been chosen yet and is large enough to cover the given remaining excess.
func (s *solver) smallestCover(o int32, left int64, best shard, chosen []shard) shard {
	for _, x := range s.own[o] {
		if s.at(x) == o && s.size(x) >= left && s.size(x) < s.size(best) && !slices.Contains(chosen, x) {
			best = x
		}
	}
	return best
}

// place moves a shard to the OSD with the most room that may take it.
func (s *solver) place(x shard) bool {
	best, space := int32(-1), s.size(x)-1
	for _, to := range s.ids {
		if slack := s.slack(to); slack > space && !s.sender[to] && s.allowed(x, to) {
			best, space = to, slack
		}
	}
	if best >= 0 {
		s.move(x, best)
	}
	return best >= 0
}

// maxRepairSwaps limits the swaps. A map of 10,000 OSDs needs fewer.
const maxRepairSwaps = 20_000

// repair brings OSDs within their caps by swaps and chains, starting with the cheapest swap for the fullest OSD.
func (s *solver) repair() {
	held := s.shardsByOSD()
	stuck := make([]bool, len(s.osds))
	for range maxRepairSwaps {
		at := slices.IndexFunc(s.overfullOSDs(), func(o int32) bool { return !stuck[o] })
		if at < 0 {
			return
		}
		o := s.overfullOSDs()[at]
		if out, back, to, ok := s.exchange(o, held); ok {
			s.transfer(held, out, to)
			if back.pg >= 0 {
				s.transfer(held, back, o)
			}
			continue
		}
		stuck[o] = !s.relay(o, held)
	}
}

// shardsByOSD lists each OSD's shards, smallest first.
func (s *solver) shardsByOSD() [][]shard {
	held := make([][]shard, len(s.osds))
	for _, p := range s.members {
		for i := p.first; i < p.end; i++ {
			if s.pgs[i].frozen || s.pgs[i].size == 0 {
				continue
			}
			for place, o := range s.places(&s.pgs[i]) {
				if s.isOSD(o) && s.in[o] {
					held[o] = append(held[o], shard{int32(i), int32(place)})
				}
			}
		}
	}
	for _, list := range held {
		slices.SortStableFunc(list, func(a, b shard) int { return cmp.Compare(s.size(a), s.size(b)) })
	}
	return held
}

// transfer moves a shard and keeps the lists in held sorted.
func (s *solver) transfer(held [][]shard, x shard, to int32) {
	from := s.at(x)
	i := slices.Index(held[from], x)
	held[from] = slices.Delete(held[from], i, i+1)
	i, _ = slices.BinarySearchFunc(held[to], s.size(x), func(y shard, size int64) int { return cmp.Compare(s.size(y), size) })
	held[to] = slices.Insert(held[to], i, x)
	s.move(x, to)
}

// exchange finds the cheapest way to bring one OSD within its cap. It returns a shard that leaves, and possibly a shard that comes back in
// return (back.pg is -1 if there is none).
func (s *solver) exchange(o int32, held [][]shard) (out, back shard, to int32, ok bool) {
	excess := -s.slack(o)
	var cheapest int64 = unlimited
	for _, a := range held[o] {
		if s.size(a) < excess || s.cost(a) >= cheapest {
			continue
		}
		for _, t := range s.ids {
			if t == o || !s.osds[t].acceptsShards || s.slack(t) < 0 {
				continue
			}
			if s.slack(t) >= s.size(a) {
				if s.cost(a) < cheapest && s.allowed(a, t) {
					out, back, to, ok, cheapest = a, shard{-1, 0}, t, true, s.cost(a)
				}
				continue
			}
			b, cost := s.counterpart(a, t, excess, held[t], cheapest)
			if cost < cheapest {
				out, back, to, ok, cheapest = a, b, t, true, cost
			}
		}
	}
	return out, back, to, ok
}

// counterpart finds a shard that OSD t can give in return for shard a, so that both OSDs stay within their caps.
func (s *solver) counterpart(a shard, t int32, excess int64, existing []shard, cheapest int64) (shard, int64) {
	low, high := s.size(a)-s.slack(t), s.size(a)-excess
	i, _ := slices.BinarySearchFunc(existing, low, func(y shard, size int64) int { return cmp.Compare(s.size(y), size) })
	o := s.at(a)
	for ; i < len(existing) && s.size(existing[i]) <= high; i++ {
		b := existing[i]
		if b.pg == a.pg {
			continue
		}
		if cost := s.cost(a) + s.cost(b); cost < cheapest && s.allowed(a, t) && s.allowed(b, o) {
			return b, cost
		}
	}
	return shard{}, unlimited
}

// cost returns the additional bytes for moving a shard. It is minimal if the shard has already moved.
func (s *solver) cost(x shard) int64 {
	if s.at(x) != s.old[int(s.pgs[x.pg].at)+int(x.place)] {
		return 1
	}
	return s.size(x) + 1
}

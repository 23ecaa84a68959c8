package placement

import (
	"math"
	"slices"
)

// proposeBundle moves a bundle to another outer bucket. A rejected proposal is undone.
func (t *tuner) proposeBundle(x shard) bool {
	p := &t.pgs[x.pg]
	all := t.bundle(x)
	outer := p.pool.rule.blockOf(int(x.place)).levels[0].parent
	first := t.ids[t.randomBelow(len(t.ids))]
	if outer[first] == noParent || outer[first] == outer[t.solver.at(x)] {
		return false
	}
	energy := t.energy(t.over, t.bytes)
	was := make([]int32, len(all))
	for i, y := range all {
		was[i] = t.solver.at(y)
		if !t.in[was[i]] {
			return false
		}
	}
	to, ok := t.bundleTo(all, first)
	if !ok {
		return false
	}
	for i, y := range all {
		t.relocate(relocation{p.at + y.place, to[i]})
	}
	if t.acceptsIncrease(t.energy(t.over, t.bytes) - energy) {
		return true
	}
	for i, y := range all {
		t.relocate(relocation{p.at + y.place, was[i]})
	}
	return false
}

// bundleTo chooses OSDs for a bundle, all in the same outer bucket as the OSD given in first.
func (t *tuner) bundleTo(all []shard, first int32) (to []int32, ok bool) {
	p := &t.pgs[all[0].pg]
	places := slices.Clone(t.places(p))
	for _, y := range all {
		places[y.place] = none
	}
	for i, y := range all {
		found := none
		for try := range 40 {
			o := first
			if i > 0 || try > 0 {
				o = t.ids[t.randomBelow(len(t.ids))]
			}
			if t.osds[o].acceptsShards && t.fitsAnyOrder(y, o) && p.pool.rule.allows(places, int(y.place), o) &&
				(found == none || t.slack(o) > t.slack(found)) {
				found = o
				if i == 0 || try > 20 {
					break
				}
			}
		}
		if found == none {
			return nil, false
		}
		to = append(to, found)
		places[y.place] = found
	}
	return to, true
}

// proposeRemap chooses new OSDs for all shards of a PG. An OSD's price is the excess that one more shard would cause, plus noise that
// depends on the temperature.
func (t *tuner) proposeRemap(p *pg) bool {
	size, energy := p.size, t.energy(t.over, t.bytes)
	places := t.places(p)
	for _, o := range t.ids {
		slack := t.slack(o)
		if slices.Contains(places, o) {
			slack += size
		}
		over := max(0, size-slack) - max(0, -slack)
		t.offers.price[o] = (float64(over) - t.heat*math.Log(float64(t.next()>>11|1)/(1<<53))) / float64(size)
	}
	c := t.offers.cheapest(p, p.pool.rule.blockOf(0), nil)
	// The cheapest placement may violate a complex rule: see cheapest.
	if len(c.osds) != len(places) || !p.pool.rule.isSatisfiedBy(c.osds) || slices.ContainsFunc(places, func(o int32) bool {
		return !t.isOSD(o) || !t.in[o]
	}) {
		return false
	}
	coming := minus(c.osds, places)
	was := slices.Clone(places)
	for place, o := range was {
		if !slices.Contains(c.osds, o) {
			t.relocate(relocation{p.at + int32(place), coming[0]})
			coming = coming[1:]
		}
	}
	if t.acceptsIncrease(t.energy(t.over, t.bytes) - energy) {
		return true
	}
	for place, o := range was {
		if places[place] != o {
			t.relocate(relocation{p.at + int32(place), o})
		}
	}
	return false
}

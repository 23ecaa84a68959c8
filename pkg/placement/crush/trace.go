package crush

import "slices"

// Draw records one draw of a mapping: the item that a bucket picked for a given replica number. A mapping depends only on its draws, on
// whether the drawn OSDs are in, and on its rule and the tunables.
type Draw struct {
	Bucket, Item ItemID // Item is None if the bucket was empty
	R            uint32
	Position     int32
}

// DoTraced is like Do, but also appends its draws to trace.
func (m *Mapper) DoTraced(out []ItemID, trace []Draw, rule int, x int32, replicas int) ([]ItemID, []Draw, error) {
	m.tracing, m.trace = true, trace
	out, err := m.Do(out, rule, x, replicas)
	trace, m.tracing, m.trace = m.trace, false, nil
	return out, trace, err
}

// recordDraw records a draw if tracing is on.
func (m *Mapper) recordDraw(b *bucket, item ItemID, r int32, position int) {
	if m.tracing {
		m.trace = append(m.trace, Draw{b.id, item, uint32(r), int32(position)})
	}
}

// Delta is the difference between two maps. It is used to find the mappings that may have changed. It is not safe for concurrent use.
type Delta struct {
	before, after *Mapper
	global        bool           // the tunables differ, so any mapping may change
	buckets       []bucketChange // by index
}

// bucketChange describes how a bucket has changed.
type bucketChange struct {
	differs bool
	// quick is set for a straw2 bucket if the items that are in both maps have the same order. The changed field then lists the new
	// positions of the added or reweighted items, with one list for each set of weights.
	quick   bool
	changed [][]int
	at      map[ItemID]int // each item's position after the change
}

// NewDelta compares the maps of two mappers, including their current reweights.
func NewDelta(before, after *Mapper) *Delta {
	d := &Delta{before: before.Fork(), after: after.Fork()}
	d.global = before.tunables != after.tunables
	d.buckets = make([]bucketChange, max(len(before.buckets), len(after.buckets)))
	for i := range d.buckets {
		d.buckets[i] = d.compare(i)
	}
	return d
}

// Fork returns a delta of the same maps for another goroutine.
func (d *Delta) Fork() *Delta {
	f := *d
	f.before, f.after = d.before.Fork(), d.after.Fork()
	return &f
}

// lookup returns an existing bucket, or nil.
func (c *compiled) lookup(index int) *bucket {
	if index < 0 || index >= len(c.buckets) || !c.present[index] {
		return nil
	}
	return &c.buckets[index]
}

func (d *Delta) compare(index int) bucketChange {
	a, b := d.before.lookup(index), d.after.lookup(index)
	if a == nil || b == nil {
		return bucketChange{differs: a != b}
	}
	same := a.kind == b.kind && a.algorithm == b.algorithm && slices.Equal(a.items, b.items) && slices.Equal(a.weights, b.weights) &&
		slices.Equal(a.derived, b.derived) && slices.EqualFunc(a.draws, b.draws, func(x, y straw2Draw) bool {
		return slices.Equal(x.ids, y.ids) && slices.Equal(x.weights, y.weights)
	})
	if same {
		return bucketChange{}
	}
	c := bucketChange{differs: true}
	if a.kind != b.kind || a.algorithm != Straw2 || b.algorithm != Straw2 || len(a.draws) != len(b.draws) {
		return c
	}
	was := map[ItemID]int{}
	for i, item := range a.items {
		was[item] = i
	}
	c.at, c.quick = map[ItemID]int{}, true
	last := -1
	for i, item := range b.items {
		c.at[item] = i
		if at, ok := was[item]; ok {
			c.quick = c.quick && at > last
			last = at
		}
	}
	for set := range b.draws {
		var changed []int
		for i, item := range b.items {
			at, ok := was[item]
			if !ok || a.draws[set].weights[at] != b.draws[set].weights[i] || a.draws[set].ids[at] != b.draws[set].ids[i] {
				changed = append(changed, i)
			}
		}
		c.changed = append(c.changed, changed)
	}
	return c
}

// Keeps reports whether a mapping with the given trace is certain to be unchanged. The rule must have the same number in both maps.
func (d *Delta) Keeps(rule int, x int32, trace []Draw) bool {
	a, b := d.before.compiled, d.after.compiled
	if d.global || rule < 0 || rule >= len(a.rules) || rule >= len(b.rules) || a.rules[rule] == nil || b.rules[rule] == nil {
		return false
	}
	if a.rules[rule].Type != b.rules[rule].Type || !slices.Equal(a.rules[rule].Steps, b.rules[rule].Steps) || !d.hasSameTakeItems(rule) {
		return false
	}
	d.before.x, d.after.x = uint32(x), uint32(x)
	local := d.usesLocalFallback(rule)
	for i := range trace {
		if !d.isDrawUnchanged(&trace[i], local) {
			return false
		}
	}
	return true
}

// hasSameTakeItems reports whether every item named in the rule's take steps exists either in both maps or in neither.
func (d *Delta) hasSameTakeItems(rule int) bool {
	return !slices.ContainsFunc(d.before.rules[rule].Steps, func(s Step) bool {
		if s.Op != OpTake {
			return false
		}
		if s.Arg1 >= 0 {
			return (int(s.Arg1) < d.before.maxDevices) != (int(s.Arg1) < d.after.maxDevices)
		}
		at := -1 - int(s.Arg1)
		return (d.before.lookup(at) == nil) != (d.after.lookup(at) == nil)
	})
}

// usesLocalFallback reports whether a rule may fall back to permutations of a bucket, which depend on all its items.
func (d *Delta) usesLocalFallback(rule int) bool {
	return d.before.tunables.ChooseLocalFallbackTries > 0 || slices.ContainsFunc(d.before.rules[rule].Steps, func(s Step) bool {
		return s.Op == OpSetChooseLocalFallbackTries
	})
}

// isDrawUnchanged reports whether a draw has the same result and effect after the change.
func (d *Delta) isDrawUnchanged(t *Draw, local bool) bool {
	if t.Item >= 0 && t.Item != None {
		if (int(t.Item) < d.before.maxDevices) != (int(t.Item) < d.after.maxDevices) || d.before.isOut(t.Item) != d.after.isOut(t.Item) {
			return false
		}
	}
	if t.Item < 0 {
		a, b := d.before.lookup(-1-int(t.Item)), d.after.lookup(-1-int(t.Item))
		if a == nil || b == nil || a.kind != b.kind {
			return false
		}
	}
	c := &d.buckets[-1-t.Bucket]
	if !c.differs {
		return true
	}
	if local || !c.quick || t.Item == None {
		return false
	}
	return d.drawsSameItem(c, t)
}

// drawsSameItem reports whether a straw2 bucket still picks the same item after a change. If the previous winner's weight is unchanged,
// only new or reweighted items can beat it.
func (d *Delta) drawsSameItem(c *bucketChange, t *Draw) bool {
	winner, ok := c.at[t.Item]
	if !ok {
		return false
	}
	b := &d.after.buckets[-1-t.Bucket]
	set := min(int(t.Position), len(b.draws)-1)
	draw := &b.draws[set]
	if draw.weights[winner] == 0 || slices.Contains(c.changed[set], winner) {
		return d.after.drawStraw2(draw, t.R) == winner
	}
	cost := func(i int) uint64 {
		return lnCost(hash3(d.after.x, uint32(draw.ids[i]), t.R)&0xffff) / uint64(draw.weights[i])
	}
	least := cost(winner)
	for _, i := range c.changed[set] {
		if draw.weights[i] == 0 {
			continue
		}
		if other := cost(i); other < least || other == least && i < winner {
			return false
		}
	}
	return true
}

package crush

// msrRun is the state of one MSR rule for one input (crush_msr_do_rule in mapper.c).
//
// Each choose step ("choice") divides its range of result positions into equal parts, and picks one item for each part. The next choice
// subdivides each part, and picks among the descendants of that part's item. The last choice finds one OSD for each position. If that OSD
// is out, the position stays empty until the next descent from the root. That descent may pick a different bucket for the part, but never a
// bucket that another part uses.
type msrRun struct {
	*Mapper
	rule    *msrRule
	result  []ItemID
	found   int         // how many positions have an OSD
	choices []msrChoice // the current block's choices
	descent uint32
}

// msrChoice is the state of one choosemsr step.
type msrChoice struct {
	kind   int
	length int      // how many positions one chosen item covers
	chosen []ItemID // per part: the items chosen so far, padded with undefined
	// failed has an entry for each part, indexed by the part's first position. The entry is true if no OSD was found below the item most
	// recently chosen for that part.
	failed []bool
}

// doMSR runs an MSR rule for input m.x and appends the OSDs to out.
func (m *Mapper) doMSR(out []ItemID, rule *msrRule, replicas int) []ItemID {
	if rule.malformed {
		return out
	}
	start := len(out)
	for range replicas {
		out = append(out, None)
	}
	r := msrRun{Mapper: m, rule: rule, result: out[start:]}
	from := 0
	for i := range rule.blocks {
		from = r.run(&rule.blocks[i], from)
	}
	if rule.firstN {
		return out[:start+r.found]
	}
	return out
}

// run fills the positions of one block, starting at from, and returns the position where the next block starts.
func (r *msrRun) run(b *msrBlock, from int) int {
	end := min(from+r.prepare(b), len(r.result))
	enough := r.found + end - from
	for r.descent = 0; r.descent < r.rule.descents && r.found < enough; r.descent++ {
		r.choose(&r.buckets[b.root], 0, from, end)
	}
	return end
}

// prepare sets up the block's choices, and returns the total number of positions that they fill.
func (r *msrRun) prepare(b *msrBlock) int {
	for len(r.msrChoices) < len(b.choices) {
		r.msrChoices = append(r.msrChoices, msrChoice{})
	}
	r.choices = r.msrChoices[:len(b.choices)]
	length, replicas := 1, len(r.result)
	for i := len(r.choices) - 1; i >= 0; i-- {
		c, step := &r.choices[i], b.choices[i]
		if len(c.chosen) < replicas {
			c.chosen, c.failed = make([]ItemID, replicas), make([]bool, replicas)
		}
		for place := range c.chosen[:replicas] {
			c.chosen[place] = undefined
		}
		c.kind, c.length = int(step.Arg2), length
		count := int(step.Arg1)
		if count == 0 {
			count = replicas
		}
		length = min(length*count, maxReplicas) // positions beyond the maximum result size make no difference
	}
	return length
}

// choose fills the positions from start to end with OSDs below a bucket, using choice n and the choices after it. It returns how many
// positions it filled.
func (r *msrRun) choose(in *bucket, n, start, end int) int {
	c := &r.choices[n]
	filled := 0
	for part, from := 0, start; from < end; part, from = part+1, from+c.length {
		to := min(from+c.length, end)
		c.failed[from] = false
		if r.full(from, to) {
			continue
		}
		if item, ok := r.find(in, c, part, span{start, end}, span{from, to}); ok {
			filled += r.assign(item, n, from, to)
		}
	}
	// Release the items that yielded no OSD. Doing so only now keeps the other parts from picking the same items in the meantime.
	for from := start; from < end; from += c.length {
		if c.failed[from] {
			c.release(from, min(from+c.length, end))
		}
	}
	return filled
}

// full reports whether all positions from start to end have an OSD.
func (r *msrRun) full(start, end int) bool {
	for _, osd := range r.choices[len(r.choices)-1].chosen[start:end] {
		if osd == undefined {
			return false
		}
	}
	return true
}

// assign fills the positions from start to end using an item that choice n found. It returns how many of the positions got an OSD.
func (r *msrRun) assign(item ItemID, n, start, end int) int {
	c, last := &r.choices[n], n == len(r.choices)-1
	switch {
	case last != (c.kind == 0): // only the last choose step may select OSDs, and it must do so
		return 0
	case last:
		if r.isOut(item) {
			return 0
		}
		c.take(item, start, end)
		if r.rule.firstN {
			start = r.found
		}
		r.result[start] = item
		r.found++
		return 1
	}
	filled := r.choose(&r.buckets[-1-item], n+1, start, end)
	c.failed[start] = c.take(item, start, end) && filled == 0
	return filled
}

// take records that an item was chosen for the part from start to end. It returns false if that was already recorded.
func (c *msrChoice) take(item ItemID, start, end int) bool {
	for place := start; place < end; place++ {
		switch c.chosen[place] {
		case item:
			return false
		case undefined:
			c.chosen[place] = item
			return true
		}
	}
	return false // unreachable: each recorded item has filled a position, and at least one position is still empty
}

// release forgets the item that was most recently chosen for the part from start to end.
func (c *msrChoice) release(start, end int) {
	for place := end - 1; place >= start; place-- {
		if c.chosen[place] != undefined {
			c.chosen[place] = undefined
			return
		}
	}
}

// span represents the range of result positions from start to end.
type span struct{ start, end int }

// find draws items below a bucket until it gets an acceptable one. An item is acceptable if this part already uses it, or if no position in
// the given range uses it.
func (r *msrRun) find(in *bucket, c *msrChoice, part int, places, own span) (ItemID, bool) {
	for try := uint32(0); try < r.rule.collisions; try++ {
		item, ok := r.descend(in, c.kind, part, try)
		if !ok {
			return 0, false
		}
		at := places.start
		for at < places.end && c.chosen[at] != item {
			at++
		}
		if at == places.end || at >= own.start && at < own.end {
			return item, true
		}
	}
	return 0, false
}

// descend draws downwards from a bucket until it reaches an item of the given type. If it reaches an empty bucket, or an OSD while looking
// for a bucket, it returns false. Ceph aborts in those cases.
func (r *msrRun) descend(in *bucket, kind, part int, try uint32) (ItemID, bool) {
	number := (r.descent*uint32(len(r.result))+uint32(part))<<16 + try
	for len(in.items) > 0 {
		item := r.draw(in, int32(number), part)
		r.recordDraw(in, item, int32(number), part)
		if item >= 0 {
			return item, kind == 0
		}
		if in = &r.buckets[-1-item]; in.kind == kind {
			return item, true
		}
	}
	r.recordDraw(in, None, int32(number), part)
	return 0, false
}

package crush

// run holds the state of one rule while it is evaluated for one input.
type run struct {
	*Mapper
	replicas int
	working  []ItemID // the items that the previous step chose
	output   []ItemID // the items that this step chooses
	leaves   []ItemID // the OSDs below those items, for chooseleaf
	size     int      // the number of items in working

	tries, leafTries    uint32
	localRetries        uint32
	localFallback       uint32
	varyR, stable       int32
	leafTriesAreFromMap bool
}

func newRun(m *Mapper, replicas int) run {
	t := m.tunables
	return run{
		Mapper: m, replicas: replicas,
		working: m.scratch[0][:replicas], output: m.scratch[1][:replicas], leaves: m.scratch[2][:replicas],
		// Add one, because the tunable counts only the retries, whereas the step counts all tries.
		tries: t.ChooseTotalTries + 1, leafTriesAreFromMap: true,
		localRetries: t.ChooseLocalTries, localFallback: t.ChooseLocalFallbackTries,
		varyR: int32(t.ChooseleafVaryR), stable: int32(t.ChooseleafStable),
	}
}

func (r *run) take(item ItemID) {
	bucket := -1 - int(item)
	switch {
	case r.replicas == 0:
	case item >= 0 && int(item) < r.maxDevices,
		bucket >= 0 && bucket < len(r.buckets) && r.present[bucket]:
		r.working[0] = item
		r.size = 1
	}
}

// set applies a set_* step. Unknown steps do nothing, as in Ceph.
func (r *run) set(step Step) {
	arg := step.Arg1
	switch step.Op {
	case OpSetChooseTries:
		if arg > 0 {
			r.tries = uint32(arg)
		}
	case OpSetChooseleafTries:
		if arg > 0 {
			r.leafTries, r.leafTriesAreFromMap = uint32(arg), false
		}
	case OpSetChooseLocalTries:
		if arg >= 0 {
			r.localRetries = uint32(arg)
		}
	case OpSetChooseLocalFallbackTries:
		if arg >= 0 {
			r.localFallback = uint32(arg)
		}
	case OpSetChooseleafVaryR:
		if arg >= 0 {
			r.varyR = arg
		}
	case OpSetChooseleafStable:
		if arg >= 0 {
			r.stable = arg
		}
	}
}

// choose replaces each bucket in the working set with the items chosen below it.
func (r *run) choose(step Step) {
	if r.size == 0 {
		return
	}
	toLeaf := step.Op == OpChooseleafFirstN || step.Op == OpChooseleafIndep
	firstN := step.Op == OpChooseFirstN || step.Op == OpChooseleafFirstN
	size := 0
	for _, item := range r.working[:r.size] {
		// A count of 0 or less is relative to the size of the result.
		count := int(step.Arg1)
		if count <= 0 {
			count += r.replicas
		}
		number := -1 - int(item)
		if count <= 0 || number < 0 || number >= len(r.buckets) || !r.present[number] {
			continue
		}
		c := choice{
			run: r, kind: int(step.Arg2), toLeaf: toLeaf, count: count,
			out: r.output[size:], leaves: r.leaves[size:], tries: r.tries,
		}
		if firstN {
			c.leafTries = r.leafTriesFirstN()
			size += c.firstN(number, 0, 0, r.replicas-size)
			continue
		}
		c.leafTries = 1
		if !r.leafTriesAreFromMap {
			c.leafTries = r.leafTries
		}
		space := min(count, r.replicas-size)
		c.indep(number, space, 0, 0)
		size += space
	}
	if toLeaf {
		copy(r.output[:size], r.leaves[:size])
	}
	r.working, r.output = r.output, r.working
	r.size = size
}

func (r *run) leafTriesFirstN() uint32 {
	switch {
	case !r.leafTriesAreFromMap:
		return r.leafTries
	case r.tunables.ChooseleafDescendOnce != 0:
		return 1
	default:
		return r.tries
	}
}

// choice describes one search for items of one type below one bucket.
type choice struct {
	*run
	kind             int
	toLeaf           bool // look for an OSD below each item, too
	count            int  // how many items to choose; indep also uses it as its retry stride
	out, leaves      []ItemID
	tries, leafTries uint32
}

// firstN chooses distinct items until it has c.count of them or the available space is used up. It fills c.out starting at position, and
// returns the next free position (crush_choose_firstn).
func (c *choice) firstN(start, position int, parentR int32, space int) int {
	first := position
	if c.stable != 0 {
		first = 0
	}
	for rep := first; rep < c.count && space > 0; rep++ {
		item, ok := c.oneFirstN(start, int32(rep)+parentR, position, space)
		if !ok {
			continue
		}
		c.out[position] = item
		position++
		space--
	}
	return position
}

// verdict is the outcome of a draw.
type verdict uint8

const (
	accepted verdict = iota
	rejected
	collided
	unplaceable // a bucket contains an invalid item, so this replica is skipped
)

// oneFirstN searches for one replica, with retries.
func (c *choice) oneFirstN(start int, r int32, position, space int) (ItemID, bool) {
	var failed uint32
	for {
		in := &c.buckets[start]
		var failedHere uint32
		for {
			item, next, v := c.drawFirstN(in, r+int32(failed), failedHere, position, space)
			if next != nil {
				in = next
				continue
			}
			if v == accepted {
				return item, true
			}
			if v == unplaceable {
				return 0, false
			}
			failed++
			failedHere++
			if v == collided && failedHere <= c.localRetries {
				continue
			}
			if c.localFallback > 0 && uint64(failedHere) <= uint64(len(in.items))+uint64(c.localFallback) {
				continue
			}
			break
		}
		if failed >= c.tries {
			return 0, false
		}
	}
}

// drawFirstN draws one item from a bucket. If that item is a bucket of another type than the wanted one, drawFirstN returns it so that the
// search can descend into it.
func (c *choice) drawFirstN(in *bucket, r int32, failedHere uint32, position, space int) (ItemID, *bucket, verdict) {
	if len(in.items) == 0 {
		c.recordDraw(in, None, r, position)
		return 0, nil, rejected
	}
	var item ItemID
	if c.localFallback > 0 && failedHere >= uint32(len(in.items)>>1) && failedHere > c.localFallback {
		item = c.permuted(in, r)
	} else {
		item = c.draw(in, r, position)
	}
	c.recordDraw(in, item, r, position)
	if int(item) >= c.maxDevices {
		return 0, nil, unplaceable
	}
	kind := c.kindOf(item)
	if kind != c.kind {
		if item >= 0 {
			return 0, nil, unplaceable
		}
		return 0, &c.buckets[-1-item], accepted
	}
	for _, chosen := range c.out[:position] {
		if chosen == item {
			return 0, nil, collided
		}
	}
	if c.toLeaf && !c.leafFirstN(item, r, position, space) {
		return 0, nil, rejected
	}
	if kind == 0 && c.isOut(item) {
		return 0, nil, rejected
	}
	return item, nil, accepted
}

// leafFirstN searches for an OSD below item, and stores it.
func (c *choice) leafFirstN(item ItemID, r int32, position, space int) bool {
	if item >= 0 {
		c.leaves[position] = item
		return true
	}
	var subR int32
	if c.varyR != 0 {
		subR = r >> (uint32(c.varyR-1) & 31)
	}
	leaf := choice{run: c.run, out: c.leaves, tries: c.leafTries, count: position + 1}
	if c.stable != 0 {
		leaf.count = 1
	}
	return leaf.firstN(int(-1-item), position, subR, space) > position
}

package placement

import (
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// rule holds the constraints that a CRUSH rule puts on a PG's OSDs. These are the constraints that Ceph checks for upmaps
// (CrushWrapper::verify_upmap), plus the number of shards per bucket if the rule sets one.
type rule struct {
	id        int
	blocks    []block
	pinReason string // why the PGs must stay where CRUSH puts them; "" if upmaps may move them
}

// block represents one `take ... emit` of a rule. It fills the positions [from, to).
type block struct {
	from, to int
	in       []bool // by OSD: whether it is below the root of the take step
	root     crush.ItemID
	levels   []level // outermost first
}

// level represents one choose step for a bucket type above OSDs.
type level struct {
	kind     int
	parent   []int32 // by OSD: the bucket of that type above it, or noParent
	most     int     // the maximum number of such buckets per PG
	each     int     // the maximum number of shards per bucket
	distinct bool    // chooseleaf: no two shards of the whole PG share a bucket
}

const noParent = int32(math.MaxInt32)

// compile derives the constraints from a pool's CRUSH rule.
func (w *world) compile(p *osdmap.Pool) (*rule, error) {
	id := osdmap.RuleOf(w.Crush, p)
	if id < 0 {
		return nil, fault.New(fault.Precondition, "pool %s (%d): the CRUSH map has no rule %d for a pool of its type and size, so its PGs have "+
			"no OSDs. Give the pool another rule first (ceph osd pool set %s crush_rule RULE)", p.Name, p.ID, p.Rule, shell.Quote(p.Name))
	}
	r := &rule{id: id}
	if !isSupportedRule(w.Crush.Rules[id]) {
		r.pinReason = "is of a kind that this release of Holdfast does not know"
		return r, nil
	}
	var open *block
	for _, step := range w.Crush.Rules[id].Steps {
		switch step.Op {
		case crush.OpTake:
			open = &block{root: crush.ItemID(step.Arg1)}
			if open.root < 0 && w.Crush.Bucket(open.root) == nil {
				return nil, fault.New(fault.Precondition,
					"pool %s (%d): its CRUSH rule %s refers to bucket %d, which is not in the CRUSH map: give the pool another rule first",
					p.Name, p.ID, w.Crush.Rules[id].Name, open.root)
			}
		case crush.OpChooseFirstN, crush.OpChooseIndep, crush.OpChooseleafFirstN, crush.OpChooseleafIndep, crush.OpChooseMSR:
			if open == nil {
				continue
			}
			n := int(step.Arg1)
			if n <= 0 {
				n += p.Size
			}
			leaf := step.Op == crush.OpChooseleafFirstN || step.Op == crush.OpChooseleafIndep
			open.levels = append(open.levels, level{kind: int(step.Arg2), most: n, distinct: leaf})
		case crush.OpEmit:
			if open != nil {
				w.finish(r, open, p.Size)
			}
			open = nil
		}
	}
	if len(r.blocks) > 1 && (w.Crush.Rules[id].MSR() || slices.ContainsFunc(r.blocks, block.counts)) {
		r.pinReason = "has several take steps, and monitors cancel the upmaps of such pools"
	}
	return r, nil
}

// isSupportedRule reports whether the rule's type and all its steps are supported. Future releases may add more.
func isSupportedRule(r *crush.Rule) bool {
	return (r.Type == crush.Replicated || r.Type == crush.Erasure || r.MSR()) &&
		!slices.ContainsFunc(r.Steps, func(s crush.Step) bool { return s.Op > crush.OpChooseMSR })
}

// counts reports whether the block chooses buckets that hold several shards each. When it verifies upmaps, Ceph counts such buckets across
// the whole rule, although the limit is only meant for a single take step.
func (b block) counts() bool {
	return slices.ContainsFunc(b.levels, func(l level) bool { return !l.distinct })
}

// unmovablePools lists the pools whose PGs no plan moves, and why.
func (w *world) unmovablePools() (list []string) {
	for _, p := range w.pools {
		if p.rule.pinReason != "" {
			list = append(list, fmt.Sprintf("pool %s: its CRUSH rule %s %s", p.Name, w.Crush.Rules[p.rule.id].Name, p.rule.pinReason))
		}
	}
	return list
}

// finish converts the counts of a block's steps into limits per bucket.
func (w *world) finish(r *rule, b *block, size int) {
	if len(r.blocks) > 0 {
		b.from = r.blocks[len(r.blocks)-1].to
	}
	each := 1
	for i := len(b.levels) - 1; i >= 0; i-- {
		b.levels[i].each = each
		each *= max(1, b.levels[i].most)
	}
	b.to = min(size, b.from+each)
	b.in = make([]bool, len(w.osds))
	kinds := make([]level, 0, len(b.levels))
	for _, l := range b.levels {
		if l.kind == 0 {
			continue
		}
		l.parent = make([]int32, len(w.osds))
		for i := range l.parent {
			l.parent[i] = noParent
		}
		kinds = append(kinds, l)
	}
	b.levels = kinds
	w.descend(b, b.root, nil)
	r.blocks = append(r.blocks, *b)
}

// descend records the ancestor buckets of each OSD below item.
func (w *world) descend(b *block, item crush.ItemID, above []*crush.Bucket) {
	if item >= 0 {
		b.in[item] = true
		for i := range b.levels {
			for _, bucket := range above {
				if bucket.Type == b.levels[i].kind {
					b.levels[i].parent[item] = int32(bucket.ID)
				}
			}
		}
		return
	}
	bucket := w.Crush.Bucket(item)
	above = append(above[:len(above):len(above)], bucket)
	for _, child := range bucket.Items {
		w.descend(b, child, above)
	}
}

// blockOf returns the block that fills a position, or nil.
func (r *rule) blockOf(place int) *block {
	for i := range r.blocks {
		if b := &r.blocks[i]; place >= b.from && place < b.to {
			return b
		}
	}
	return nil
}

// allows reports whether the given OSD may take one position of a PG while the other positions stay unchanged.
func (r *rule) allows(places []int32, place int, to int32) bool {
	b := r.blockOf(place)
	if b == nil || !b.in[to] {
		return false
	}
	for _, o := range places {
		if o == to {
			return false
		}
	}
	for i := range b.levels {
		if !b.levels[i].allows(b, places, place, to) {
			return false
		}
	}
	return true
}

// allows checks the constraints of one level.
func (l *level) allows(b *block, places []int32, place int, to int32) bool {
	mine := l.parent[to]
	if mine == noParent {
		return false
	}
	from, end := b.from, min(b.to, len(places))
	if l.distinct {
		from, end = 0, len(places)
	}
	same, others := 0, 0
	for i := from; i < end; i++ {
		o := places[i]
		if i == place || o < 0 || int(o) >= len(l.parent) || l.parent[o] == noParent {
			continue // OSDs outside of the tree are about to leave
		}
		if l.parent[o] == mine {
			same++
			continue
		}
		if l.most > 0 && firstOf(l, places, from, i, place) {
			others++
		}
	}
	return same < l.each && (l.distinct || others < l.most)
}

// firstOf reports whether position i is the first position in its parent bucket. The last argument is a position to ignore.
func firstOf(l *level, places []int32, from, i, without int) bool {
	for j := from; j < i; j++ {
		if o := places[j]; j != without && o >= 0 && int(o) < len(l.parent) && l.parent[o] == l.parent[places[i]] {
			return false
		}
	}
	return true
}

// isSatisfiedBy reports whether a placement satisfies the rule, so that upmaps may produce it. Holes are allowed.
func (r *rule) isSatisfiedBy(places []int32) bool {
	if r.pinReason != "" {
		return false
	}
	for i, o := range places {
		if o == none {
			continue
		}
		if o < 0 {
			return false
		}
		if b := r.blockOf(i); b == nil || int(o) >= len(b.in) || !r.allows(places[:i], i, o) {
			return false
		}
	}
	return true
}

// equal reports whether two rules have the same constraints.
func (r *rule) equal(other *rule) bool {
	return slices.EqualFunc(r.blocks, other.blocks, func(a, b block) bool {
		return a.from == b.from && a.to == b.to && slices.Equal(a.in, b.in) && slices.EqualFunc(a.levels, b.levels, func(a, b level) bool {
			return a.most == b.most && a.each == b.each && a.distinct == b.distinct && slices.Equal(a.parent, b.parent)
		})
	})
}

package crush

import (
	"math"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Mapper runs a map's rules. It has scratch memory, so that a mapping allocates nothing. It is not safe for concurrent use: call Fork for
// another goroutine. Later changes of the map do not affect it.
type Mapper struct {
	*compiled
	weights []Weight // the OSDs' reweights; 0 means out
	x       uint32
	perms   []permutation // by bucket, for uniform buckets and local fallback tries
	scratch [3][]ItemID
	hashes  []uint32 // scratch space for the draws of the largest bucket
	// msrChoices is scratch space for the choices of an MSR rule's block. It is as long as the largest block seen so far.
	msrChoices []msrChoice
	tracing    bool
	trace      []Draw
}

// compiled holds the read-only data that all mappers of one map share.
type compiled struct {
	tunables   Tunables
	rules      []*Rule
	msr        []*msrRule // indexed by rule; nil for non-MSR rules
	buckets    []bucket
	present    []bool
	maxDevices int
	coarse     *coarseCosts
	largest    int // length of the longest list of IDs
}

// bucket is a Bucket with the precomputed data for its draws.
type bucket struct {
	id        ItemID
	kind      int
	algorithm Algorithm
	items     []ItemID
	weights   []Weight
	derived   []uint32
	draws     []straw2Draw // straw2 only: indexed by replica position; positions past the end use the last entry
}

// straw2Draw holds the item IDs and weights that a straw2 bucket uses for its draws. They come from the bucket itself or from a choose_args
// entry. The inverse field holds 1/weight, rounded down, or +Inf for weight 0. The IDs are padded with zeros to a multiple of hashGroup.
type straw2Draw struct {
	ids     []ItemID
	weights []Weight
	inverse []float32
}

// permutation holds the first entries of a pseudo-random order of a bucket's items. It is valid for one input.
type permutation struct {
	x     uint32
	n     int
	order []uint32
}

// NewMapper validates a map and prepares it for drawing. It uses the choose_args with the given index. If the map has no such set, it falls
// back to DefaultChooseArgs, and then to no choose_args (choose_args_get_with_fallback in CrushWrapper.h). All OSDs in the tree start out
// marked in.
func NewMapper(m *Map, chooseArgs int64) (*Mapper, error) {
	if err := m.Validate(); err != nil {
		return nil, err
	}
	c := &compiled{tunables: m.Tunables, rules: m.Rules, maxDevices: m.MaxDevices(), coarse: sharedCoarseCosts()}
	c.msr = make([]*msrRule, len(m.Rules))
	for i, r := range m.Rules {
		if r != nil && r.MSR() {
			c.msr[i], _ = m.msrRule(r) // cannot fail: the map has been validated
		}
	}
	args := m.chooseArgsFor(chooseArgs)
	c.buckets, c.present = make([]bucket, len(m.Buckets)), make([]bool, len(m.Buckets))
	for i, b := range m.Buckets {
		if b == nil {
			continue
		}
		derived, err := m.derive(b)
		if err != nil {
			return nil, err
		}
		c.present[i] = true
		c.buckets[i] = bucket{id: b.ID, kind: b.Type, algorithm: b.Algorithm, items: b.Items, weights: b.Weights, derived: derived}
		if b.Algorithm == Straw2 {
			c.buckets[i].draws = straw2Draws(b, args[b.ID])
			c.largest = max(c.largest, len(c.buckets[i].draws[0].ids))
		}
	}
	mapper := c.fork()
	mapper.weights = make([]Weight, c.maxDevices)
	for osd, in := range m.InTree() {
		if in {
			mapper.weights[osd] = One
		}
	}
	return mapper, nil
}

func (m *Map) chooseArgsFor(index int64) map[ItemID]ChooseArg {
	byBucket := map[ItemID]ChooseArg{}
	for _, want := range []int64{index, DefaultChooseArgs} {
		for _, set := range m.ChooseArgs {
			if set.Index != want {
				continue
			}
			for _, arg := range set.Args {
				byBucket[arg.Bucket] = arg
			}
			return byBucket
		}
	}
	return byBucket
}

func straw2Draws(b *Bucket, arg ChooseArg) []straw2Draw {
	ids, sets := b.Items, arg.WeightSet
	if len(arg.IDs) > 0 {
		ids = arg.IDs
	}
	padded := make([]ItemID, (len(ids)+hashGroup-1)/hashGroup*hashGroup)
	copy(padded, ids)
	if len(sets) == 0 {
		sets = [][]Weight{b.Weights}
	}
	draws := make([]straw2Draw, len(sets))
	for i, weights := range sets {
		inverse := make([]float32, len(weights))
		for j, w := range weights {
			inverse[j] = float32(math.Inf(1))
			if w > 0 {
				inverse[j] = roundDown(1 / float64(w))
			}
		}
		draws[i] = straw2Draw{ids: padded, weights: weights, inverse: inverse}
	}
	return draws
}

func (c *compiled) fork() *Mapper {
	return &Mapper{compiled: c, perms: make([]permutation, len(c.buckets)), hashes: make([]uint32, c.largest)}
}

// Fork returns a mapper of the same map and with the same weights, for another goroutine.
func (m *Mapper) Fork() *Mapper {
	f := m.fork()
	f.weights = append([]Weight(nil), m.weights...)
	return f
}

// SetWeight sets the fraction of its normal share that an OSD receives, from 0 to 1.0, as `ceph osd reweight` does. `ceph osd out` sets it
// to 0. Unknown OSDs are ignored.
func (m *Mapper) SetWeight(osd ItemID, w Weight) {
	if osd >= 0 && int(osd) < len(m.weights) {
		m.weights[osd] = w
	}
}

// AllOut reports whether all OSDs are out, in which case `crushtool --test` maps nothing.
func (m *Mapper) AllOut() bool {
	for _, w := range m.weights {
		if w > 0 {
			return false
		}
	}
	return true
}

// isOut reports whether a partly reweighted OSD rejects the current input.
func (m *Mapper) isOut(item ItemID) bool {
	if int(item) >= len(m.weights) {
		return true
	}
	w := m.weights[item]
	if w >= One {
		return false
	}
	return w == 0 || Hash2(m.x, uint32(item))&0xffff >= uint32(w)
}

// kindOf returns the type of an item, 0 for OSDs.
func (m *Mapper) kindOf(item ItemID) int {
	if item >= 0 {
		return 0
	}
	return m.buckets[-1-item].kind
}

// maxReplicas bounds the size of a result. Replicated pools need only a few OSDs, and erasure-coded pools a few dozen.
const maxReplicas = 1 << 16

// Do runs a rule for input x and appends at most replicas OSDs to out. For erasure-coded rules, it appends None for each position where no
// OSD was found (crush_do_rule in mapper.c).
func (m *Mapper) Do(out []ItemID, rule int, x int32, replicas int) ([]ItemID, error) {
	if rule < 0 || rule >= len(m.rules) || m.rules[rule] == nil {
		return out, fault.New(fault.NotFound, "the map has no rule %d", rule)
	}
	if replicas < 0 || replicas > maxReplicas {
		return out, fault.New(fault.Invalid, "the number of replicas must be from 0 to %[2]d, not %[1]d", replicas, maxReplicas)
	}
	for i := range m.scratch {
		if len(m.scratch[i]) < replicas {
			m.scratch[i] = make([]ItemID, replicas)
		}
	}
	m.x = uint32(x)
	if msr := m.msr[rule]; msr != nil {
		return m.doMSR(out, msr, replicas), nil
	}
	r := newRun(m, replicas)
	start := len(out)
	for _, step := range m.rules[rule].Steps {
		switch step.Op {
		case OpTake:
			r.take(ItemID(step.Arg1))
		case OpChooseFirstN, OpChooseIndep, OpChooseleafFirstN, OpChooseleafIndep:
			r.choose(step)
		case OpEmit:
			space := replicas - (len(out) - start)
			out = append(out, r.working[:min(r.size, space)]...)
			r.size = 0
		default:
			r.set(step)
		}
	}
	return out, nil
}

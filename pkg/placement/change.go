package placement

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Prefer selects whether a plan for a change minimizes moved bytes or upmap pairs.
type Prefer string

// PreferBytes keeps every shard in place unless it must move, which needs an upmap for each shard that CRUSH would move. PreferPairs
// accepts CRUSH's moves and balances afterwards.
const (
	PreferBytes Prefer = "bytes"
	PreferPairs Prefer = "pairs"
)

// Change is a plan for adding, removing or resizing OSDs.
type Change struct {
	Prefer Prefer `json:"prefer"`
	// Raw capacities are sums of CRUSH weights in bytes, where a weight of 1.0 is one TiB. If a disk's size is known and differs from its
	// weight, the size is used.
	RawBefore int64 `json:"raw_bytes_before"`
	RawAfter  int64 `json:"raw_bytes_after"`
	// These fields are the usable fractions of the raw capacity: before the change, after the change if CRUSH alone places the data, after
	// the plan, and in the best possible case.
	UsableBefore float64 `json:"usable_before"`
	UsableCrush  float64 `json:"usable_crush_alone"`
	UsableAfter  float64 `json:"usable_after"`
	Bound        float64 `json:"bound"`
	// Moves counts shards that change their OSD.
	Moves           int64 `json:"moves"`
	MovesCrush      int64 `json:"moves_crush_alone"`
	MovesLowerBound int64 `json:"moves_lower_bound"`
	ShardsTotal     int64 `json:"shards"`
	// The byte counts are 0 if the PG sizes are unknown.
	BytesMoved      int64  `json:"bytes_moved"`
	BytesCrush      int64  `json:"bytes_moved_crush_alone"`
	BytesLowerBound int64  `json:"bytes_lower_bound"`
	BytesTotal      int64  `json:"bytes"`
	UpmapPairs      int    `json:"upmap_pairs"`
	LimitedBy       string `json:"limited_by"`
	// Untouched lists the pools for which the plan sets no upmaps, with the reasons. CRUSH alone places their PGs.
	Untouched []string `json:"untouched,omitempty"`
	// Hints lists the problems that remain after the change, with the commands that fix them.
	Hints []Hint `json:"hints,omitempty"`
	// UnknownPGs counts the PGs whose size was estimated: see Cluster.UnknownPGs.
	UnknownPGs int `json:"unknown_pgs,omitempty"`

	// CapacityBefore and CapacityAfter are the stored data plus the free space, without copies. They are 0 if they are unknown.
	CapacityBefore, CapacityAfter storage.Bytes `json:"-"`
	// FullestHost limits CapacityAfter. It is "" if there is only one host.
	FullestHost string `json:"-"`

	Upmaps []Upmap `json:"-"`
	Known  bool    `json:"-"`

	target   []int32 // the planned placement, indexed like world.cur
	oneGroup bool    // UsableAfter applies to all data, and not only to that of one device class or CRUSH root
}

// MaxBytes returns an upper limit for the bytes that all copies can take after the change.
func (c *Change) MaxBytes() int64 {
	if c.oneGroup {
		return int64(float64(c.RawAfter) * c.UsableAfter)
	}
	return c.RawAfter
}

// GainsNothing reports whether the change makes no more space usable, as far as a plan prints it.
func (c *Change) GainsNothing() bool {
	const precision = 0.0001
	return c.oneGroup && c.UsableAfter-c.UsableBefore < precision && float64(c.CapacityAfter) <= float64(c.CapacityBefore)*(1+precision)
}

// PlanChange plans the transition between two states of a cluster with the same pools. The upmaps apply to the state after the change. Set
// them immediately after the change, while `norebalance` is set.
//
// The problem: CRUSH answers a change by moving more data than is necessary, also between OSDs that the change does not concern. With
// PreferBytes, the planner puts each shard back where it was, unless the new map forbids that, and balances from there. With PreferPairs,
// it balances from CRUSH's result, which needs fewer upmaps and moves more.
//
// The invariant is that of PlanBalance, under the rules and weights after the change.
//
// For example, a fourth OSD joins three that hold 4 shards each. Any even result has 3 on each OSD, so at least 3 shards move. The plan
// takes one from each old OSD. CRUSH alone might move five, and leave 2 on one OSD and 4 on another.
func PlanChange(before, after Cluster, prefer Prefer) (*Change, error) {
	if prefer != PreferBytes && prefer != PreferPairs {
		return nil, fault.New(fault.Invalid, "invalid preference %q: expected bytes or pairs", prefer)
	}
	was, err := newWorldToChange(before)
	if err != nil {
		return nil, err
	}
	w, err := was.remapAfter(after)
	if err != nil {
		return nil, err
	}
	if len(was.cur) != len(w.cur) {
		return nil, fault.New(fault.Invalid, "the pools before and after the change are not the same")
	}
	c := &Change{
		Prefer: prefer, RawBefore: was.raw(), RawAfter: w.raw(), UsableBefore: was.usable(), UsableCrush: w.usable(), Known: w.sizesKnown,
		oneGroup: len(w.groups()) == 1,
	}
	w.old = was.cur
	w.setLoadLimits()
	c.MovesCrush, c.BytesCrush = w.moved()
	crushed := slices.Clone(w.cur)
	forced := w.keepOld()
	if prefer == PreferPairs {
		least, load := w.leastMoves()
		copy(w.cur, crushed)
		w.sum()
		c.apply(w.balance(BalanceOptions{}))
		c.MovesLowerBound, c.BytesLowerBound = least, load
	} else {
		c.apply(w.balance(BalanceOptions{since: w.old}))
	}
	c.MovesLowerBound, c.BytesLowerBound = max(c.MovesLowerBound, forced.shards), max(c.BytesLowerBound, forced.load)
	c.target = w.cur
	c.CapacityBefore, c.CapacityAfter, c.FullestHost = capacities(was, w)
	for i := range w.pgs {
		c.ShardsTotal += int64(w.pgs[i].n)
	}
	if w.countsShards { // the bounds above count shards, not bytes
		_, c.BytesLowerBound = w.leastForSparse()
	}
	return c, nil
}

func (c *Change) apply(b *Balance) {
	c.UsableAfter, c.Bound, c.LimitedBy = b.UsableAfter, b.Bound, b.LimitedBy
	c.Moves, c.MovesLowerBound = b.Moves, b.MovesLowerBound
	c.BytesMoved, c.BytesLowerBound, c.BytesTotal = b.BytesMoved, b.BytesLowerBound, b.BytesTotal
	c.Upmaps, c.UpmapPairs, c.Untouched, c.Hints = b.Upmaps, b.UpmapPairs, b.Untouched, b.Hints
	c.UnknownPGs = b.UnknownPGs
}

// Short lists the pools that have too few hosts (or racks, or OSDs) for their copies after the change.
func (c *Change) Short() (list []string) {
	for _, h := range c.Hints {
		if h.Key == PoolShort {
			list = append(list, h.Text)
		}
	}
	return list
}

// raw returns the capacity of all OSDs in bytes.
func (w *world) raw() int64 {
	var sum float64
	for _, o := range w.osds {
		sum += o.size
	}
	return int64(sum * (1 << 40))
}

// usable returns the smallest usable fraction of any group.
func (w *world) usable() float64 {
	least := 1.0
	for _, g := range w.groups() {
		least = min(least, g.usableFraction())
	}
	return least
}

// leastMoves sums the minimum moves that reach the bound.
func (w *world) leastMoves() (shards, load int64) {
	for _, g := range w.groups() {
		l, n := g.minMoves(g.saveFrom(w.old), g.lowest(g.newBound()))
		shards, load = shards+n, load+l
	}
	return shards, load
}

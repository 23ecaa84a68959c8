package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Upmap sets one PG's pg_upmap_items. Without pairs it removes them.
type Upmap struct {
	PG    osdmap.PG
	Pairs []osdmap.Pair
}

// Command returns the Ceph command that applies the upmap.
func (u Upmap) Command() string {
	if len(u.Pairs) == 0 {
		return "ceph osd rm-pg-upmap-items " + shell.Quote(u.PG.String())
	}
	var s strings.Builder
	fmt.Fprintf(&s, "ceph osd pg-upmap-items %s", shell.Quote(u.PG.String()))
	for _, p := range u.Pairs {
		fmt.Fprintf(&s, " %d %d", p.From, p.To)
	}
	return s.String()
}

// upmaps returns the changes that produce the planned placement, sorted by PG, and the total number of pairs afterwards.
func (w *world) upmaps() (changes []Upmap, pairs int) {
	for i := range w.pgs {
		p := &w.pgs[i]
		have := w.OSDs.UpmapItems[p.id()]
		if w.hasGap(p) && len(have) > 0 {
			changes = append(changes, Upmap{PG: p.id()})
			continue
		}
		if slices.Equal(w.places(p), w.mapped(p)) && (p.frozen || w.effective(p, have)) {
			pairs += len(have)
			continue
		}
		want := w.pairs(p)
		pairs += len(want)
		if !p.frozen && slices.Equal(want, have) {
			continue // the same OSDs in another order
		}
		changes = append(changes, Upmap{p.id(), want})
	}
	return changes, pairs
}

// effective reports whether every pair of a PG replaces an OSD in its mapping with an OSD that has weight. Monitors cancel all other pairs.
func (w *world) effective(p *pg, pairs []osdmap.Pair) bool {
	return !slices.ContainsFunc(pairs, func(pair osdmap.Pair) bool {
		to := int32(pair.To)
		return !slices.Contains(w.basePlaces(p), int32(pair.From)) || !w.isOSD(to) || w.osds[to].weight == 0
	})
}

// mapped returns a PG's placement under the unchanged map.
func (w *world) mapped(p *pg) []int32 {
	if p.frozen {
		return w.places(p)
	}
	places := make([]crush.ItemID, p.n)
	for i, o := range w.basePlaces(p) {
		places[i] = crush.ItemID(o)
	}
	w.mapper.ApplyPairs(places, w.OSDs.UpmapItems[p.id()])
	out := make([]int32, p.n)
	fill(out, places)
	return out
}

// pairs returns the upmap pairs that turn a PG's base mapping into its planned placement. In non-positional pools, OSDs that are in both
// the base and the planned placement need no pair, and existing pairs are kept.
func (w *world) pairs(p *pg) []osdmap.Pair {
	base, want := w.basePlaces(p), w.places(p)
	if p.pool.positional {
		return ordered(base, want)
	}
	from, to := minus(base, want), minus(want, base)
	var pairs []osdmap.Pair
	for _, have := range w.OSDs.UpmapItems[p.id()] {
		i, j := slices.Index(from, int32(have.From)), slices.Index(to, int32(have.To))
		if i >= 0 && j >= 0 {
			pairs = append(pairs, have)
			from, to = slices.Delete(from, i, i+1), slices.Delete(to, j, j+1)
		}
	}
	for i := range min(len(from), len(to)) {
		pairs = append(pairs, osdmap.Pair{From: crush.ItemID(from[i]), To: crush.ItemID(to[i])})
	}
	return pairs
}

// minus lists the OSDs that are in a but not in b.
func minus(a, b []int32) []int32 {
	var left []int32
	for _, o := range a {
		if o != none && !slices.Contains(b, o) {
			left = append(left, o)
		}
	}
	return left
}

// ordered lists the upmap pairs by position, but puts each pair after the pair that frees its target OSD.
func ordered(base, want []int32) []osdmap.Pair {
	pairs, _ := order(base, want)
	return pairs
}

// order returns the upmap pairs that lead from the base mapping towards the wanted placement, and the placement that they actually produce.
// The two placements differ if OSDs would have to swap positions.
func order(base, want []int32) (pairs []osdmap.Pair, at []int32) {
	at = slices.Clone(base)
	for progress := true; progress; {
		progress = false
		for i := range at {
			if at[i] == want[i] || at[i] == none || want[i] == none || slices.Contains(at, want[i]) {
				continue
			}
			pairs = append(pairs, osdmap.Pair{From: crush.ItemID(at[i]), To: crush.ItemID(want[i])})
			at[i], progress = want[i], true
		}
	}
	return pairs, at
}

// rings lists the cycles of positions whose OSDs would have to swap places. In such a cycle, CRUSH has chosen the wanted OSDs but assigned
// them to each other's positions. Upmap pairs cannot express this, because each OSD in the cycle would have to be replaced before the next
// one.
func rings(base, want []int32) (list [][]int) {
	seen := make([]bool, len(want))
	for first := range want {
		var ring []int
		at := first
		for at >= 0 && !seen[at] && want[at] != none && want[at] != base[at] {
			seen[at] = true
			ring = append(ring, at)
			at = slices.Index(base, want[at])
		}
		if len(ring) > 0 && at == first {
			list = append(list, ring)
		}
	}
	return list
}

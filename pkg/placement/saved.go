package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// savedPlacement is a snapshot of the placement of the group's PGs.
type savedPlacement struct{ places []int32 }

func (g *group) save() *savedPlacement {
	var s savedPlacement
	for _, p := range g.members {
		s.places = append(s.places, g.poolPlaces(p)...)
	}
	return &s
}

// saveFrom takes a snapshot of the given placement instead of the planned one.
func (g *group) saveFrom(places []int32) *savedPlacement {
	was := g.cur
	g.world.cur = places
	s := g.save()
	g.world.cur = was
	return s
}

func (g *group) load(s *savedPlacement) {
	at := 0
	for _, p := range g.members {
		at += copy(g.poolPlaces(p), s.places[at:])
	}
	g.sum()
}

// poolPlaces returns the places of all PGs of a pool.
func (g *group) poolPlaces(p *pool) []int32 {
	if p.first == p.end {
		return nil
	}
	last := &g.pgs[p.end-1]
	return g.cur[g.pgs[p.first].at : int(last.at)+int(last.n)]
}

// change counts the shards that have moved since the snapshot, and their load.
func (g *group) change(s *savedPlacement) (shards, load int64) {
	at := 0
	for _, p := range g.members {
		for i := p.first; i < p.end; i++ {
			q := &g.pgs[i]
			n := q.differing(g.places(q), s.places[at:at+int(q.n)])
			shards, load, at = shards+n, load+n*q.size, at+int(q.n)
		}
	}
	return shards, load
}

// differing counts the OSDs that are new to a PG. Positions matter for erasure-coded PGs, but not for replicated ones.
func (p *pg) differing(now, before []int32) int64 {
	var n int64
	for i, o := range now {
		if o == none || o == before[i] || !p.pool.positional && slices.Contains(before, o) {
			continue
		}
		n++
	}
	return n
}

func (g *group) changed(s *savedPlacement) int64 {
	n, _ := g.change(s)
	return n
}

// name returns the display name of an OSD or bucket.
func (w *world) name(id int32) string {
	if id >= 0 {
		return fmt.Sprintf("osd.%d", id)
	}
	if b := w.Crush.Bucket(crush.ItemID(id)); b != nil {
		name, _, _ := strings.Cut(b.Name, "~")
		return name
	}
	return fmt.Sprintf("bucket %d", id)
}

// percent formats a fraction as a percentage with two decimals.
func percent(part float64) string { return fmt.Sprintf("%.2f %%", part*100) }

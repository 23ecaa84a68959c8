package placement_test

import (
	"math"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// lopsided returns a small cluster in which one host has more than a third of the space, although it can hold at most a third of the
// shards.
func lopsided() *placementtest.Random {
	r := &placementtest.Random{}
	for i, milli := range []int{9000, 7000, 3000, 3000, 2000, 4000, 2500, 2500, 3000, 1500} {
		r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: i / 2, Class: "hdd", Milli: milli})
	}
	r.Pools = []placementtest.RandomPool{{Pool: placementtest.Pool{ID: 1, Type: crush.Replicated, Size: 3, PGs: 64, PGPs: 64}}}
	return r
}

// TestLeastMovesAreThoseOfALinearProgram removes an OSD. Hosts restrict where its shards can go, so additional shards must move. A linear
// program over all PGs and OSDs gives the minimum; the plan's lower bound must not exceed it and must be close to it.
func TestLeastMovesAreThoseOfALinearProgram(t *testing.T) {
	placementtest.NeedTools(t)
	r := lopsided()
	im := r.Image(t)
	before := read(t, im)
	was := placementtest.Mappings(t, im.Write(t))
	for _, gone := range []crush.ItemID{1, 3, 5, 6, 8} {
		edit := before.Edit("")
		if err := edit.RemoveOSD(gone); err != nil {
			t.Fatal(err)
		}
		cluster, err := edit.Cluster()
		if err != nil {
			t.Fatal(err)
		}
		c, err := placement.PlanChange(before, cluster, placement.PreferBytes)
		if err != nil {
			t.Fatal(err)
		}
		least, leaving := leastWithout(r, was, gone, c.Bound)
		t.Logf("without osd.%d: %d leave it and those above the level, at least %.2f move, the plan says %d and moves %d",
			gone, leaving, least, c.MovesLowerBound, c.Moves)
		if float64(c.MovesLowerBound) > math.Ceil(least-1e-3) || float64(c.MovesLowerBound) < 0.99*least || float64(c.Moves) < least-1e-3 {
			t.Errorf("without osd.%d: at least %.2f move, the plan says %d and moves %d", gone, least, c.MovesLowerBound, c.Moves)
		}
	}
}

// leastWithout returns the minimum number of shards that move when an OSD is removed and the other OSDs must stay within a bound. It also
// returns the number of shards that leave overfull OSDs. The objective function rewards finding an OSD for a shard much more than keeping a
// shard in place.
func leastWithout(
	r *placementtest.Random, was map[osdmap.PG]osdmap.Mapping, gone crush.ItemID, bound float64,
) (least float64, leaving int) {
	const placed = 50
	p := r.Pools[0]
	n, total := len(r.OSDs), float64(p.PGs)*float64(p.Size)
	var weight float64
	for i, o := range r.OSDs {
		if crush.ItemID(i) != gone {
			weight += float64(o.Milli) / 1000
		}
	}
	l := &program{columns: int(p.PGs) * n}
	rooms := make([]map[int]float64, n)
	held := make([]int, n)
	for i := range rooms {
		rooms[i] = map[int]float64{}
	}
	for pg := range p.PGs {
		all, hosts := map[int]float64{}, map[int]map[int]float64{}
		for i, o := range r.OSDs {
			x, worth := int(pg)*n+i, 1.0/placed
			if slices.Contains(was[osdmap.PG{Pool: p.ID, Seed: pg}].Up, crush.ItemID(i)) {
				worth = 1.0 / (placed + 1)
				held[i]++
			}
			if hosts[o.Host] == nil {
				hosts[o.Host] = map[int]float64{}
			}
			all[x], hosts[o.Host][x], rooms[i][x] = worth, worth, worth
		}
		l.row(float64(p.Size), all)
		for _, terms := range hosts {
			l.row(1, terms)
		}
	}
	for i, o := range r.OSDs {
		space := math.Floor(total / weight / bound * float64(o.Milli) / 1000 * (1 + 1e-9))
		if crush.ItemID(i) == gone {
			space = 0
		}
		leaving += max(0, held[i]-int(space))
		l.row(space, rooms[i])
	}
	return (placed+1)*total - l.most(l.columns), leaving
}

package placement_test

import (
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

func TestTwelvePoolsOfUnequalPGsAreEvenInBytes(t *testing.T) {
	placementtest.NeedTools(t)
	withoutRaceDetector(t)
	seeds := uint64(1)
	if thorough() {
		seeds = 4
	}
	for seed := range seeds {
		c, bytes := placementtest.Twelve(seed)
		im := c.Image(t)
		cluster := read(t, im)
		cluster.PGs = map[osdmap.PG]placement.PGStat{}
		for pg, n := range bytes {
			cluster.PGs[pg] = placement.PGStat{Bytes: n}
		}
		pool := cluster.OSDs.Pool(12)
		pool.Profile, cluster.OSDs.Profiles = "p", map[string]map[string]string{"p": {"k": "4", "m": "2"}}
		plan, err := placement.PlanBalance(cluster, placement.BalanceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		moved, least := float64(plan.BytesMoved)/float64(plan.BytesTotal), float64(plan.BytesLowerBound)/float64(plan.BytesTotal)
		t.Logf(
			"seed %d: usable %.2f %% -> %.2f %% (bound %.2f %%), %.2f %% of bytes moved (at least %.2f %%), %d moves (at least %d), %d pairs; %s",
			seed, plan.UsableBefore*100, plan.UsableAfter*100, plan.Bound*100, moved*100, least*100, plan.Moves, plan.MovesLowerBound,
			plan.UpmapPairs, plan.LimitedBy)
		if plan.UsableAfter < 0.995 || moved > least*1.03 {
			t.Errorf("seed %d: %+v", seed, plan.LimitedBy)
		}
		next := cluster
		next.OSDs = read(t, apply(im, plan.Upmaps)).OSDs
		next.OSDs.Pool(12).Profile, next.OSDs.Profiles = "p", cluster.OSDs.Profiles
		if again, err := placement.PlanBalance(next, placement.BalanceOptions{}); err != nil || again.Moves > 0 {
			t.Errorf("seed %d: %v, %d moves left after the plan", seed, err, again.Moves)
		}
	}
}

// TestAnEmptyPoolIsSpreadByWeight checks the placement of an empty pool in a cluster whose other pool has PGs of equal or of varied sizes.
func TestAnEmptyPoolIsSpreadByWeight(t *testing.T) {
	placementtest.NeedTools(t)
	for _, varied := range []int64{0, 1} {
		r := &placementtest.Random{Bytes: map[osdmap.PG]int64{}}
		for i := range 16 {
			r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: i / 4, Class: "hdd", Milli: 1000 * []int{4, 4, 8, 16}[i/4]})
		}
		for id := range int64(2) {
			r.Pools = append(r.Pools, placementtest.RandomPool{
				Pool: placementtest.Pool{ID: id + 1, Type: crush.Replicated, Size: 3, Rule: uint8(id), PGs: 32, PGPs: 32},
			})
		}
		for seed := range uint32(32) {
			r.Bytes[osdmap.PG{Pool: 2, Seed: seed}] = 16<<30 + varied*int64(seed%2)<<34
		}
		c := readWithBytes(t, r, r.Image(t))
		for seed := range uint32(32) {
			c.PGs[osdmap.PG{Pool: 1, Seed: seed}] = placement.PGStat{}
		}
		plan, err := placement.PlanBalance(c, placement.BalanceOptions{})
		if err != nil || plan.UsableAfter < 0.97*plan.Bound {
			t.Errorf("%v: %.2f %% usable, %.2f %% at best", err, 100*plan.UsableAfter, 100*plan.Bound)
		}
		// The two large hosts have a copy of each PG, and the two small ones share the third.
		want := []int{4, 4, 4, 4, 4, 4, 4, 4, 8, 8, 8, 8, 8, 8, 8, 8}
		if got := shardsOf(t, carriedOut(c, plan), 1); !slices.Equal(got, want) {
			t.Errorf("the OSDs have %v shards of the empty pool, want %v", got, want)
		}
	}
}

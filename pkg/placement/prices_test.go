package placement_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// TestNoPlanIsCheaperThanTheCheapestPlaces checks the lower bound on moves, on generated clusters with all kinds of rules, including
// erasure-coded pools.
func TestNoPlanIsCheaperThanTheCheapestPlaces(t *testing.T) {
	placementtest.NeedTools(t)
	looked := 0
	for _, seed := range clusters(t, 1, 4) {
		r := placementtest.NewRandom(seed)
		n, costlier, err := placement.CheapestIsNoDearer(readWithBytes(t, r, r.Image(t)), seed)
		if err != nil {
			t.Fatal(err)
		}
		if len(costlier) > 0 {
			t.Errorf("seed %d: of %d PGs %d, the first %s", seed, n, len(costlier), costlier[0])
		}
		looked += n
	}
	if looked == 0 {
		t.Error("no PG was looked at")
	}
}

// TestWhatNoUpmapMovesIsNotInTheLeastMoves uses two pools. The first has six shards per PG on five hosts, so each of its PGs has an
// unplaced shard and no upmap can move that PG. Little of the second pool's data can move, so some OSDs remain too full. The solver's
// prices for those OSDs must stay bounded.
func TestWhatNoUpmapMovesIsNotInTheLeastMoves(t *testing.T) {
	placementtest.NeedTools(t)
	r := &placementtest.Random{Bytes: map[osdmap.PG]int64{}}
	for i := range 10 {
		r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: i / 2, Class: "hdd", Milli: 1000 + 500*((i/2*3+i%2*5)%4)})
	}
	r.Pools = []placementtest.RandomPool{
		{Pool: placementtest.Pool{ID: 1, Type: crush.Replicated, Size: 3, PGs: 32, PGPs: 32}},
		{Pool: placementtest.Pool{ID: 2, Type: crush.Erasure, Size: 6, Rule: 1, PGs: 32, PGPs: 32}},
	}
	var movable int64
	for seed := range uint32(32) {
		r.Bytes[osdmap.PG{Pool: 1, Seed: seed}] = 1<<30 + int64(seed)<<20
		r.Bytes[osdmap.PG{Pool: 2, Seed: seed}] = 15<<30 + int64(seed)<<20
		movable += 3 * r.Bytes[osdmap.PG{Pool: 1, Seed: seed}]
	}
	plan, err := placement.PlanBalance(readWithBytes(t, r, r.Image(t)), placement.BalanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if plan.BytesLowerBound > movable {
		t.Errorf("%d bytes have to move at least, and only %d can", plan.BytesLowerBound, movable)
	}
}

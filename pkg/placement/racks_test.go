package placement_test

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// TestManyRacksOfSeveralClasses gives each device class a rule that chooses racks and then hosts. One host has much of the space. With this
// many racks, the linear programs do not finish. The bound must still respect the capacity of each individual rack.
func TestManyRacksOfSeveralClasses(t *testing.T) {
	placementtest.NeedTools(t)
	r := &placementtest.Random{Racks: 30}
	classes := []string{"hdd", "ssd"}
	for h := range 4 * r.Racks {
		for i := range 4 {
			o := placementtest.RandomOSD{Host: h, Rack: h % r.Racks, Class: classes[i%2], Milli: 1000 + 100*(h%7)}
			if h == 0 {
				o.Milli = 60_000
			}
			r.OSDs = append(r.OSDs, o)
		}
	}
	for i, class := range []string{"", "hdd", "ssd", ""} {
		p := placementtest.RandomPool{
			Pool: placementtest.Pool{
				ID: int64(i + 1), Type: crush.Replicated, Size: 4, Rule: uint8(i), PGs: 256, PGPs: 256,
			}, Class: class, Domain: placementtest.TwoRacks,
		}
		if i == 3 {
			p.Domain, p.Size = placementtest.OverHosts, 3
		}
		r.Pools = append(r.Pools, p)
	}
	plan, err := placement.PlanBalance(read(t, r.Image(t)), placement.BalanceOptions{MaxMoves: 1})
	if err != nil {
		t.Fatal(err)
	}
	if plan.Bound > 0.8 || plan.Bound < plan.UsableAfter {
		t.Errorf("%.2f %% at best, and %.2f %% after the plan", 100*plan.Bound, 100*plan.UsableAfter)
	}
	t.Logf("%.3f %% at best", 100*plan.Bound)
}

// TestThreeCopiesInTwoRacks stores three copies with a rule that allows four, so one of the two racks holds only a single copy. That copy
// needs no second host, so a large host in that rack can take more shards than the rack's other hosts could pair with.
func TestThreeCopiesInTwoRacks(t *testing.T) {
	placementtest.NeedTools(t)
	r := &placementtest.Random{Racks: 2}
	for host, weight := range []int{2000, 1000, 1000, 1000} {
		for range 2 {
			r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: host, Rack: min(host, 1), Class: "hdd", Milli: weight})
		}
	}
	r.Pools = []placementtest.RandomPool{
		{Pool: placementtest.Pool{ID: 1, Type: crush.Replicated, Size: 3, PGs: 128, PGPs: 128}, Domain: placementtest.TwoRacks},
	}
	plan, err := placement.PlanBalance(read(t, r.Image(t)), placement.BalanceOptions{})
	if err != nil || plan.UsableAfter < 0.89 || plan.Bound < plan.UsableAfter {
		t.Errorf("%v: %.2f %% usable, %.2f %% at best", err, 100*plan.UsableAfter, 100*plan.Bound)
	}
}

// TestRulesThatTakeTwiceAndCountBuckets checks that no upmap is planned for such rules, because the monitors would cancel it.
func TestRulesThatTakeTwiceAndCountBuckets(t *testing.T) {
	placementtest.NeedTools(t)
	r := &placementtest.Random{}
	for host := range 6 {
		for i := range 4 {
			r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: host, Class: []string{"hdd", "ssd"}[i%2], Milli: 1000 * (1 + host%3)})
		}
	}
	r.Pools = []placementtest.RandomPool{
		{Pool: placementtest.Pool{ID: 1, Type: crush.Replicated, Size: 5, PGs: 128, PGPs: 128}, Domain: placementtest.OverHosts},
	}
	text := strings.Replace(r.Text(), "step take default\n\tstep chooseleaf firstn 0 type host\n",
		"step take default class ssd\n\tstep choose firstn 1 type osd\n\tstep emit\n\tstep take default class hdd\n"+
			"\tstep choose firstn 2 type host\n\tstep choose firstn 2 type osd\n", 1)
	im := placementtest.New(t, len(r.OSDs), placementtest.Compile(t, text))
	im.Pools = append(im.Pools, r.Pools[0].Pool)
	plan, err := placement.PlanBalance(read(t, im), placement.BalanceOptions{})
	if err != nil || len(plan.Upmaps) > 0 {
		t.Errorf("%v: %d upmaps, of which %d are cancelled",
			err, len(plan.Upmaps), len(placementtest.Cleanup(t, apply(im, plan.Upmaps).Write(t))))
	}
}

// TestSeveralPlacesABucketStaySo uses rules that choose two buckets and two OSDs in each. A plan must keep every PG in two buckets.
func TestSeveralPlacesABucketStaySo(t *testing.T) {
	placementtest.NeedTools(t)
	withoutRaceDetector(t)
	for kind, bucketOf := range map[string]func(placementtest.RandomOSD) int{
		"rack": func(o placementtest.RandomOSD) int { return o.Rack },
		"host": func(o placementtest.RandomOSD) int { return o.Host },
	} {
		t.Run(kind, func(t *testing.T) {
			r, pgs := &placementtest.Random{Racks: 4}, uint32(32)
			if thorough() {
				pgs = 64
			}
			for i := range 24 {
				host := i / 3
				r.OSDs = append(r.OSDs, placementtest.RandomOSD{Host: host, Rack: host % 4, Class: "hdd", Milli: 1000 + 300*((host*3+i%3*5)%7)})
			}
			r.Pools = []placementtest.RandomPool{
				{Pool: placementtest.Pool{ID: 1, Type: crush.Replicated, Size: 4, PGs: pgs, PGPs: pgs}, Domain: placementtest.TwoRacks},
			}
			rule := "step choose firstn 2 type " + kind + "\n\tstep choose firstn 2 type osd\n"
			text := strings.Replace(r.Text(), "step choose firstn 2 type rack\n\tstep chooseleaf firstn 2 type host\n", rule, 1)
			if !strings.Contains(text, rule) {
				t.Fatal("the rule is not in the map:\n" + text)
			}
			im := placementtest.New(t, len(r.OSDs), placementtest.Compile(t, text))
			im.Pools = append(im.Pools, r.Pools[0].Pool)
			plan, err := placement.PlanBalance(read(t, im), placement.BalanceOptions{})
			if err != nil {
				t.Fatal(err)
			}
			file := apply(im, plan.Upmaps).Write(t)
			if cancelled := placementtest.Cleanup(t, file); len(cancelled) > 0 {
				t.Errorf("osdmaptool cancels %d of %d upmaps: %s", len(cancelled), len(plan.Upmaps), cancelled[0])
			}
			for pg, m := range placementtest.Mappings(t, file) {
				in := map[int]int{}
				for _, o := range m.Up {
					in[bucketOf(r.OSDs[o])]++
				}
				if len(in) != 2 {
					t.Errorf("%s is at %v, in %d buckets", pg, m.Up, len(in))
				}
			}
			t.Logf("usable %.2f -> %.2f %% of %.2f %%, %d moves", 100*plan.UsableBefore, 100*plan.UsableAfter, 100*plan.Bound, plan.Moves)
		})
	}
}

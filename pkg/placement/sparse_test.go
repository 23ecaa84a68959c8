package placement_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// threeHosts returns a cluster with a 4 TiB disk in each of n0, n1 and n2, and two pools of 32 PGs. Each PG of p1 holds the given bytes; p2
// is empty.
func threeHosts(t *testing.T, bytes storage.Bytes) placement.Cluster {
	t.Helper()
	c := dumped(t, "expansion", "osd.json", "crush.txt")
	for seed := range uint32(32) {
		c.PGs[osdmap.PG{Pool: 1, Seed: seed}] = placement.PGStat{Bytes: int64(bytes), Objects: int64(bytes / (4 * storage.MiB))}
	}
	return c
}

// expanded adds a disk of 4 TiB to each host that is named, and returns the waves of the plan.
func expanded(t *testing.T, c placement.Cluster, hosts ...string) []placement.Step {
	t.Helper()
	e := c.Edit("")
	for _, host := range hosts {
		if err := e.AddOSD(host, 4*storage.TiB); err != nil {
			t.Fatal(err)
		}
	}
	path, err := e.Path()
	if err != nil {
		t.Fatal(err)
	}
	change, err := placement.PlanChange(path.Before, path.After, placement.PreferBytes)
	if err != nil {
		t.Fatal(err)
	}
	waves, err := placement.PlanWaves(path, change, placement.WaveOptions{Backfills: 8})
	if err != nil || waves.HeldBack > 0 {
		t.Fatalf("%+v, %v", waves, err)
	}
	return waves.Steps
}

func last(steps []placement.Step) placement.Cluster { return steps[len(steps)-1].After }

// shardsOf counts a pool's shards by OSD.
func shardsOf(t *testing.T, c placement.Cluster, pool int64) []int {
	t.Helper()
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		t.Fatal(err)
	}
	counts := make([]int, len(c.OSDs.OSDs))
	for seed := range c.OSDs.Pool(pool).PGs {
		m, err := mapper.Map(osdmap.PG{Pool: pool, Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		for _, osd := range m.Up {
			counts[osd]++
		}
	}
	return counts
}

func TestEmptyPoolsUseNewDisks(t *testing.T) {
	for _, bytes := range []storage.Bytes{0, 4 * storage.MiB, 512 * storage.MiB, 64 * storage.GiB} {
		steps := expanded(t, threeHosts(t, bytes), "n0", "n1", "n2")
		c := last(steps)
		for pool := int64(1); pool <= 2; pool++ {
			if got := shardsOf(t, c, pool); !slices.Equal(got, []int{16, 16, 16, 16, 16, 16}) {
				t.Errorf("PGs of %s: pool %d has %v shards on the OSDs", bytes, pool, got)
			}
		}
		if again := evened(t, c, placement.BalanceOptions{}); len(again.Upmaps) > 0 || again.UsableBefore != 1 {
			t.Errorf("PGs of %s: after the plan, %d upmaps are left to set, and %.2f is usable", bytes, len(again.Upmaps), again.UsableBefore)
		}
		moved := int64(0)
		for _, s := range steps {
			moved += s.Bytes
		}
		if want := 48 * int64(bytes); moved != want || steps[0].Bytes > 0 {
			t.Errorf("PGs of %s: %d bytes move, %d of them at once; want %d in waves", bytes, moved, steps[0].Bytes, want)
		}
	}
}

// TestAFullHostDoesNotHideTheOthers adds disks to only one of three hosts. Each of the other two hosts must still hold a copy of every PG.
func TestAFullHostDoesNotHideTheOthers(t *testing.T) {
	got := shardsOf(t, last(expanded(t, threeHosts(t, 0), "n0", "n0")), 2)
	slices.Sort(got)
	if !slices.Equal(got, []int{10, 11, 11, 32, 32}) {
		t.Errorf("the OSDs have %v shards", got)
	}
}

// pinnedToOldDisks is a cluster as earlier releases left it: upmaps keep all PGs of the empty pool on osd.0 to osd.2.
func pinnedToOldDisks(t *testing.T) placement.Cluster {
	t.Helper()
	c := last(expanded(t, threeHosts(t, 64*storage.GiB), "n0", "n1", "n2"))
	maps.DeleteFunc(c.OSDs.UpmapItems, func(pg osdmap.PG, _ []osdmap.Pair) bool { return pg.Pool == 2 })
	mapper, err := osdmap.NewMapper(c.OSDs, c.Crush)
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint32(32) {
		pg := osdmap.PG{Pool: 2, Seed: seed}
		m, err := mapper.Map(pg)
		if err != nil {
			t.Fatal(err)
		}
		for _, osd := range m.Up {
			if osd >= 3 {
				c.OSDs.UpmapItems[pg] = append(c.OSDs.UpmapItems[pg], osdmap.Pair{From: osd, To: osd - 3})
			}
		}
	}
	return c
}

func TestUpmapsThatPinAnEmptyPoolAreRemoved(t *testing.T) {
	c := pinnedToOldDisks(t)
	plan := evened(t, c, placement.BalanceOptions{})
	after := carriedOut(c, plan)
	if got := shardsOf(t, after, 2); !slices.Equal(plan.Pinned, []string{"p2"}) || plan.BytesMoved > 0 || slices.Max(got) != 16 {
		t.Errorf("pinned are %v; %d bytes move; then the OSDs have %v shards", plan.Pinned, plan.BytesMoved, got)
	}
	pairs := 0
	for pg, list := range after.OSDs.UpmapItems {
		if pg.Pool == 2 {
			pairs += len(list)
		}
	}
	after.OSDs.UpmapItems = nil
	needed := 0
	for _, n := range shardsOf(t, after, 2) {
		needed += max(0, n-16)
	}
	if pairs != needed {
		t.Errorf("%d pairs are left, and %d even out CRUSH's choice", pairs, needed)
	}
	if some := evened(t, c, placement.BalanceOptions{MaxMoves: 5}); some.Moves != 5 {
		t.Errorf("%d moves of 5 that are allowed", some.Moves)
	}
}

func TestAPoolIsNotEmptyIfItIsUnknownOrHasManyObjects(t *testing.T) {
	for name, change := range map[string]func(placement.Cluster, osdmap.PG){
		"unknown": func(c placement.Cluster, pg osdmap.PG) { delete(c.PGs, pg) },
		"omaps":   func(c placement.Cluster, pg osdmap.PG) { c.PGs[pg] = placement.PGStat{Objects: 50e6} },
	} {
		c := threeHosts(t, 64*storage.GiB)
		for seed := range uint32(32) {
			change(c, osdmap.PG{Pool: 2, Seed: seed})
		}
		if hold := expanded(t, c, "n0", "n1", "n2")[0]; hold.Moves > 0 {
			t.Errorf("%s: %d shards move at once with the new disks", name, hold.Moves)
		}
	}
}

// TestEmptyPoolsAreAsEvenAsTheSolverCanMakeThem compares the plan with the bound for equally sized shards, on hosts of random sizes.
func TestEmptyPoolsAreAsEvenAsTheSolverCanMakeThem(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		c := threeHosts(t, 0)
		c.OSDs.Pools = c.OSDs.Pools[1:]
		e := c.Edit("")
		for h := range 1 + random.IntN(4) {
			disks := make([]storage.Bytes, 1+random.IntN(3))
			for i := range disks {
				disks[i] = storage.TiB << random.IntN(4)
			}
			if err := e.AddHost(fmt.Sprint("more", h), disks); err != nil {
				t.Fatal(err)
			}
		}
		path, err := e.Path()
		if err != nil {
			t.Fatal(err)
		}
		plan := evened(t, path.After, placement.BalanceOptions{})
		if again := evened(t, carriedOut(path.After, plan), placement.BalanceOptions{}); plan.UsableAfter < 0.99*plan.Bound || again.Moves > 0 {
			t.Errorf("seed %d: %.3f is usable, the bound is %.3f, and %d moves are left", seed, plan.UsableAfter, plan.Bound, again.Moves)
		}
	}
}

func TestUnknownPGsCountAsAverageOnes(t *testing.T) {
	c := last(expanded(t, threeHosts(t, 64*storage.GiB), "n0", "n1", "n2"))
	c.OSDs.UpmapItems = nil
	whole := evened(t, c, placement.BalanceOptions{})
	const unknown = `{"pgid": "1.%x", "state": "unknown", "stat_sum": {"num_bytes": 0}},`
	for name, stat := range map[string]string{"missing": "", "unknown": unknown} {
		dump := ""
		for seed := range 32 {
			if seed%2 == 0 {
				dump += fmt.Sprintf(`{"pgid": "1.%x", "state": "active+clean", "stat_sum": {"num_bytes": %d}},`, seed, int64(64*storage.GiB))
			} else if stat != "" {
				dump += fmt.Sprintf(stat, seed)
			}
			dump += fmt.Sprintf(`{"pgid": "2.%x", "state": "active+clean", "stat_sum": {"num_bytes": 0}},`, seed)
		}
		var err error
		if c.PGs, _, err = placement.ParsePGDump([]byte(`{"pg_stats": [` + strings.TrimSuffix(dump, ",") + `]}`)); err != nil {
			t.Fatal(err)
		}
		plan := evened(t, c, placement.BalanceOptions{})
		if plan.UnknownPGs != 16 || plan.UsableBefore != whole.UsableBefore || plan.BytesMoved != whole.BytesMoved {
			t.Errorf("%s: %+v; with all PGs: %+v", name, plan, whole)
		}
		if stored := c.Stored(c.OSDs.Pool(1)); stored != 6*storage.TiB || !strings.Contains(c.UnknownNote(), "16 of 64 PGs") {
			t.Errorf("%s: %s are stored: %s", name, stored, c.UnknownNote())
		}
	}
}

func TestAvailableSpaceFollowsThePlacesOfPGs(t *testing.T) {
	const disk = 100 * storage.GiB
	empty := placement.Disk{Size: int64(disk)}
	odd := clusterOf(t, []int{1}, 1, 1, "", 0)
	odd.OSDs.Pools[0].PGs, odd.OSDs.Pools[0].PGPs, odd.OSDs.Pools[0].Pending = 12, 12, 12
	for name, test := range map[string]struct {
		cluster placement.Cluster
		pool    int64
		used    storage.Bytes // the used space of osd.1
		want    storage.Bytes
	}{
		"hosts of 300, 100 and 100": {last(expanded(t, threeHosts(t, 0), "n0", "n0")), 2, 0, 95 * storage.GiB},
		"hosts of 200":              {last(expanded(t, threeHosts(t, 0), "n0", "n1", "n2")), 2, 0, 190 * storage.GiB},
		"a pinned pool":             {pinnedToOldDisks(t), 2, 0, 95 * storage.GiB},
		"a disk that is in use":     {threeHosts(t, 0), 2, 40 * storage.GiB, 55 * storage.GiB},
		"a disk above the ratio":    {threeHosts(t, 0), 2, 96 * storage.GiB, 0},
		"12 PGs of two sizes":       {odd, 1, 0, 95 * storage.GiB},
	} {
		disks := map[crush.ItemID]placement.Disk{0: empty, 1: {Size: int64(disk), Used: int64(test.used)}, 2: empty, 3: empty, 4: empty, 5: empty}
		f, err := test.cluster.Footprint()
		if err != nil {
			t.Fatal(err)
		}
		if got, measured := f.Available(test.pool, disks, nil); !measured || math.Abs(float64(got-test.want)) > 1024 {
			t.Errorf("%s: %s, want %s", name, got, test.want)
		}
	}
	f, err := threeHosts(t, 0).Footprint()
	if err != nil {
		t.Fatal(err)
	}
	if got, measured := f.Available(2, nil, map[int64]storage.Bytes{1: storage.TiB}); measured || got.String() != "2.8 TiB" {
		t.Errorf("by the weights of 4 TiB, next to 1 TiB of another pool: %s, measured: %v", got, measured)
	}
}

func BenchmarkSpreadingAnEmptyPool(b *testing.B) {
	c := placementtest.Case{
		Hosts: placementtest.Hosts(1, 100, 24, 4, 20),
		Pools: []placementtest.Pool{{ID: 1, Type: crush.Replicated, Size: 3, PGs: 65536, PGPs: 65536}},
	}
	cluster := read(b, c.Image(b))
	cluster.PGs = map[osdmap.PG]placement.PGStat{}
	for seed := range uint32(65536) {
		cluster.PGs[osdmap.PG{Pool: 1, Seed: seed}] = placement.PGStat{}
	}
	for b.Loop() {
		plan, err := placement.PlanBalance(cluster, placement.BalanceOptions{})
		if err != nil || plan.UsableAfter < 0.99*plan.Bound {
			b.Fatalf("%v: %+v", err, plan.UsableAfter)
		}
		b.ReportMetric(float64(plan.Moves), "moves")
	}
}

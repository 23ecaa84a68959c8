package placement_test

import (
	"cmp"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// oracle computes the bound the slow way. It uses the generator's description of the cluster instead of the CRUSH map, and places PG by PG,
// one augmenting path at a time.
type oracle struct {
	*placementtest.Random
	pools  []placementtest.RandomPool // the pools of one group
	osds   []int
	demand map[int64]float64 // by pool: the load of its placed shards
}

// groupsOf splits the pools into groups that share no OSDs: one per class, unless a pool has no class.
func groupsOf(r *placementtest.Random) []oracle {
	byClass := map[string][]placementtest.RandomPool{}
	all := false
	for _, p := range r.Pools {
		byClass[p.Class] = append(byClass[p.Class], p)
		all = all || p.Class == ""
	}
	if all {
		byClass = map[string][]placementtest.RandomPool{"": r.Pools}
	}
	var groups []oracle
	for class, pools := range byClass {
		o := oracle{Random: r, pools: pools, demand: map[int64]float64{}}
		for i, osd := range r.OSDs {
			if class == "" || osd.Class == class {
				o.osds = append(o.osds, i)
			}
		}
		groups = append(groups, o)
	}
	return groups
}

// size returns the size of one shard of a PG.
func (o oracle) size(p placementtest.RandomPool, pg uint32) float64 {
	if o.Bytes == nil {
		return 1
	}
	bytes := o.Bytes[osdmap.PG{Pool: p.ID, Seed: pg}]
	if p.Type == crush.Erasure {
		return float64((bytes + int64(p.Size) - 2) / (int64(p.Size) - 1)) // no profile: one coding shard
	}
	return float64(bytes)
}

// edges returns a pool's OSDs, the two buckets above each OSD that constrain a PG, and the maximum number of a PG's shards in an outer
// bucket.
func (o oracle) edges(p placementtest.RandomPool) (osds []int, outer, inner []int, each int) {
	each = 1
	for _, i := range o.osds {
		osd := o.OSDs[i]
		if p.Class != "" && osd.Class != p.Class {
			continue
		}
		osds = append(osds, i)
		switch p.Domain {
		case placementtest.OverHosts:
			outer, inner = append(outer, osd.Host), append(inner, i)
		case placementtest.OverRacks:
			outer, inner = append(outer, osd.Rack), append(inner, i)
		case placementtest.OverOSDs:
			outer, inner = append(outer, i), append(inner, i)
		case placementtest.TwoRacks:
			outer, inner, each = append(outer, osd.Rack), append(inner, osd.Host), 2
		}
	}
	return osds, outer, inner, each
}

// kind is a set of pools that are spread over the same OSDs in the same way and can be treated as one.
type kind struct {
	placementtest.RandomPool         // the first of them
	sum                      float64 // the load of one shard from each of their PGs
	demand                   float64 // the load of their placed shards
}

// kinds merges equivalent pools. PGs of the same size are interchangeable too, so a single representative PG can carry a flow of any
// amount. With whole shards, the flows are integers.
func (o oracle) kinds() (list []kind) {
	for _, p := range o.pools {
		at := slices.IndexFunc(list, func(k kind) bool {
			return k.Domain == p.Domain && k.Class == p.Class && k.Size == p.Size && k.Type == p.Type
		})
		if at < 0 {
			at, list = len(list), append(list, kind{RandomPool: p})
		}
		for pg := range p.PGs {
			list[at].sum += o.size(p, pg)
		}
		list[at].demand += o.demand[p.ID]
	}
	return list
}

// fits reports whether all data can be placed without exceeding a fill level.
func (o oracle) fits(level float64) bool {
	if bundled(o.pools) {
		return o.fitsNested(level)
	}
	f := &slowFlow{to: map[[2]int]float64{}, out: map[int][]int{}}
	next := 2
	leaf := map[int]int{}
	for _, i := range o.osds {
		leaf[i] = next
		space := level * float64(o.OSDs[i].Milli) / 1000 * (1 + 1e-9)
		f.connect(next, 1, o.whole(i, space))
		next++
	}
	var demand float64
	for _, kind := range o.kinds() {
		p, sum := kind.RandomPool, kind.sum
		osds, outer, inner, each := o.edges(p)
		top := next
		f.connect(0, top, kind.demand)
		demand += kind.demand
		next++
		nodes := map[[2]int]int{}
		for j, i := range osds {
			a, b := [2]int{0, outer[j]}, [2]int{1, inner[j]}
			if nodes[a] == 0 {
				nodes[a] = next
				f.connect(top, next, sum*float64(each))
				next++
			}
			if nodes[b] == 0 {
				nodes[b] = next
				f.connect(nodes[a], next, sum)
				next++
			}
			f.connect(nodes[b], leaf[i], sum)
		}
	}
	return f.max() >= demand*(1-1e-9)
}

// sizes returns the sizes of the shards that an OSD may receive, smallest first.
func (o oracle) sizes(osd int) (sizes []float64) {
	for _, p := range o.pools {
		if p.Class != "" && p.Class != o.OSDs[osd].Class {
			continue
		}
		for pg := range p.PGs {
			sizes = append(sizes, o.size(p, pg))
		}
	}
	slices.Sort(sizes)
	return sizes
}

// whole returns an upper bound on how much of an OSD's free space can be filled with whole shards. It counts how many of the smallest
// shards fit, and returns at most the sum of the same number of the largest shards.
func (o oracle) whole(osd int, space float64) float64 {
	if o.Bytes == nil {
		return math.Floor(space)
	}
	sizes := o.sizes(osd)
	var least, most float64
	for i, size := range sizes {
		if least += size; least > space {
			return min(space, most)
		}
		most += sizes[len(sizes)-1-i]
	}
	return min(space, most)
}

// leaving returns the smallest sum of an OSD's shards that is at least excess. If only a few must leave, it tries all sums, at a resolution
// of a thousandth of excess.
func (o oracle) leaving(where map[osdmap.PG]osdmap.Mapping, osd int, excess float64) float64 {
	if excess <= 0 || o.Bytes == nil {
		return max(0, excess)
	}
	var sum, n float64
	sums := map[int]float64{0: 0}
	for _, p := range o.pools {
		for pg := range p.PGs {
			if !slices.Contains(where[osdmap.PG{Pool: p.ID, Seed: pg}].Up, crush.ItemID(osd)) {
				continue
			}
			size := o.size(p, pg)
			sum, n = sum+size, n+1
			for _, s := range slices.Collect(maps.Values(sums)) {
				if s < excess && excess < 4*size { // for a larger excess, some sum is nearly exact
					if at := int((s + size) / excess * 1000); sums[at] == 0 || s+size < sums[at] && s+size >= excess ||
						sums[at] < excess && s+size > sums[at] {
						sums[at] = s + size
					}
				}
			}
		}
	}
	best := math.Inf(1)
	for _, s := range sums {
		if s >= excess {
			best = min(best, s)
		}
	}
	if math.IsInf(best, 1) || excess > 3*sum/n {
		return excess
	}
	return max(excess, best*0.998)
}

// slowFlow computes a maximum flow with the Edmonds-Karp variant of Ford-Fulkerson, on a map.
type slowFlow struct {
	to  map[[2]int]float64
	out map[int][]int
}

func (f *slowFlow) connect(a, b int, capacity float64) {
	f.to[[2]int{a, b}] += capacity
	f.out[a], f.out[b] = append(f.out[a], b), append(f.out[b], a)
}

func (f *slowFlow) max() float64 {
	var sum float64
	for {
		before := map[int]int{0: -1}
		queue := []int{0}
		for at := 0; at < len(queue); at++ {
			for _, b := range f.out[queue[at]] {
				if _, seen := before[b]; !seen && f.to[[2]int{queue[at], b}] > 1e-6 {
					before[b] = queue[at]
					queue = append(queue, b)
				}
			}
		}
		if _, ok := before[1]; !ok {
			return sum
		}
		least := math.Inf(1)
		for b := 1; b != 0; b = before[b] {
			least = min(least, f.to[[2]int{before[b], b}])
		}
		for b := 1; b != 0; b = before[b] {
			f.to[[2]int{before[b], b}] -= least
			f.to[[2]int{b, before[b]}] += least
		}
		sum += least
	}
}

// result is the oracle's result for a group.
type result struct{ usable, bound, excess float64 }

// judge computes a group's loads from osdmaptool's mappings.
func (o oracle) judge(mappings map[osdmap.PG]osdmap.Mapping) (load map[int]float64, fullest, mean float64) {
	load = map[int]float64{}
	for _, p := range o.pools {
		for pg := range p.PGs {
			for _, osd := range mappings[osdmap.PG{Pool: p.ID, Seed: pg}].Up {
				if osd != osdmap.None {
					load[int(osd)] += o.size(p, pg)
				}
			}
		}
	}
	var sum, weight float64
	for _, i := range o.osds {
		w := float64(o.OSDs[i].Milli) / 1000
		sum, weight = sum+load[i], weight+w
		fullest = max(fullest, load[i]/w)
	}
	return load, fullest, sum / weight
}

// work computes the bound and the minimum load that must leave OSDs to reach it.
func (o oracle) work(before map[osdmap.PG]osdmap.Mapping) result {
	load, high, mean := o.judge(before)
	for _, p := range o.pools {
		for pg := range p.PGs {
			for _, osd := range before[osdmap.PG{Pool: p.ID, Seed: pg}].Up {
				if osd != osdmap.None {
					o.demand[p.ID] += o.size(p, pg)
				}
			}
		}
	}
	r := result{usable: mean / high}
	if o.Bytes == nil { // with whole shards, try the levels at which some OSD gets one more shard
		var levels []float64
		for _, i := range o.osds {
			w := float64(o.OSDs[i].Milli) / 1000
			for n := math.Floor(mean * w); n/w <= high*(1+1e-9); n++ {
				levels = append(levels, n/w)
			}
		}
		slices.Sort(levels)
		at, _ := slices.BinarySearchFunc(levels, true, func(level float64, _ bool) int {
			if o.fits(level) {
				return 1
			}
			return -1
		})
		high = levels[min(at, len(levels)-1)]
	} else {
		low := mean * 0.999
		for range 40 {
			if mid := (low + high) / 2; o.fits(mid) {
				high = mid
			} else {
				low = mid
			}
		}
	}
	r.bound = min(1, mean/high)
	for _, i := range o.osds {
		space := o.whole(i, high*float64(o.OSDs[i].Milli)/1000*(1+1e-9))
		r.excess += o.leaving(before, i, load[i]-space)
	}
	if o.Bytes != nil {
		r.excess = max(r.excess, o.refit(before, high/(nearBound-rounding)))
	}
	return r
}

// moved returns the load of the shards that changed their OSD.
func (o oracle) moved(before, after map[osdmap.PG]osdmap.Mapping) (load float64) {
	for _, p := range o.pools {
		for seed := range p.PGs {
			pg := osdmap.PG{Pool: p.ID, Seed: seed}
			for i, osd := range after[pg].Up {
				if p.Type == crush.Erasure && before[pg].Up[i] != osd || p.Type != crush.Erasure && !slices.Contains(before[pg].Up, osd) {
					load += o.size(p, seed)
				}
			}
		}
	}
	return load
}

// obeys reports whether a PG's OSDs satisfy its pool's rule.
func obeys(r *placementtest.Random, p placementtest.RandomPool, up []crush.ItemID) bool {
	racks, hosts, osds := map[int]int{}, map[int]int{}, map[crush.ItemID]int{}
	for _, o := range up {
		if o == osdmap.None {
			continue
		}
		osd := r.OSDs[o]
		racks[osd.Rack]++
		hosts[osd.Host]++
		osds[o]++
		if p.Class != "" && osd.Class != p.Class {
			return false
		}
	}
	most := func(m map[int]int) int {
		n := 0
		for _, v := range m {
			n = max(n, v)
		}
		return n
	}
	switch p.Domain {
	case placementtest.OverHosts:
		return most(hosts) <= 1
	case placementtest.OverRacks:
		return most(racks) <= 1
	case placementtest.TwoRacks:
		return most(hosts) <= 1 && most(racks) <= 2 && len(racks) <= 2
	default:
		return len(osds) == len(up)
	}
}

// tally counts the groups in the generated clusters, and how many of them got an optimal plan.
type tally struct{ even, uneven, bundled, evenGood, unevenGood, bundledGood int }

// clusters returns the seeds of the generated clusters to test. If HOLDFAST_PLACEMENT_CLUSTERS is set, it returns that many seeds, and
// otherwise the given sample.
func clusters(t *testing.T, sample ...uint64) []uint64 {
	t.Helper()
	withoutRaceDetector(t)
	if !thorough() {
		return sample
	}
	n, err := strconv.ParseUint(os.Getenv("HOLDFAST_PLACEMENT_CLUSTERS"), 10, 32)
	if err != nil {
		t.Fatal(err)
	}
	seeds := make([]uint64, n)
	for i := range seeds {
		seeds[i] = uint64(i)
	}
	return seeds
}

// withoutRaceDetector skips a test that computes many plans when the race detector is on. The detector makes it ten times slower, and all
// plans use the same parallel mapping code.
func withoutRaceDetector(t *testing.T) {
	t.Helper()
	if racing {
		t.Skip("SKIPPED: too slow with the race detector; the test run has it without, too")
	}
}

// thorough reports whether to run all cases instead of a sample.
func thorough() bool { return os.Getenv("HOLDFAST_PLACEMENT_CLUSTERS") != "" }

// TestUnseenClusters compares plans for generated clusters with the oracle. All mappings come from osdmaptool, which must cancel none of
// the upmaps. The bounds must agree. With shards of equal size every plan must reach the bound; otherwise most plans must.
func TestUnseenClusters(t *testing.T) {
	placementtest.NeedTools(t)
	var sum tally
	for _, seed := range clusters(t, 1, 4) { // these seeds cover all kinds of pools and plan quickly
		sum.try(t, seed)
	}
	t.Logf("of one size: %d of %d groups at the bound; of several sizes: %d of %d within 0.2 %% of it and 3 %% of the least bytes; "+
		"by racks and hosts: %d of %d within 0.2 %% of it",
		sum.evenGood, sum.even, sum.unevenGood, sum.uneven, sum.bundledGood, sum.bundled)
	if sum.evenGood < sum.even {
		t.Errorf("%d groups with shards of one size miss the bound", sum.even-sum.evenGood)
	}
	if 10*sum.unevenGood < 9*sum.uneven || 10*sum.bundledGood < 9*sum.bundled {
		t.Error("too many of the others do")
	}
}

// try computes and checks the plans for one cluster.
func (sum *tally) try(t *testing.T, seed uint64) {
	t.Helper()
	r := placementtest.NewRandom(seed)
	im := r.Image(t)
	cluster := readWithBytes(t, r, im)
	plan, err := placement.PlanBalance(cluster, placement.BalanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if usable, bound, err := cluster.Measure(); err != nil || usable != plan.UsableBefore || math.Abs(bound-plan.Bound) > 1e-6 {
		t.Errorf("seed %d: Measure gives %v of %v, the plan %v of %v: %v", seed, usable, bound, plan.UsableBefore, plan.Bound, err)
	}
	file := apply(im, plan.Upmaps).Write(t)
	before, after := placementtest.Mappings(t, im.Write(t)), placementtest.Mappings(t, file)
	if cancelled := placementtest.Cleanup(t, file); len(cancelled) > 0 {
		t.Errorf("seed %d: osdmaptool cancels %d upmaps: %s", seed, len(cancelled), cancelled[0])
	}
	for _, p := range r.Pools {
		for pg := range p.PGs {
			id := osdmap.PG{Pool: p.ID, Seed: pg}
			if obeys(r, p, before[id].Up) && !obeys(r, p, after[id].Up) {
				t.Fatalf("seed %d: %s is at %v, domain %d class %q", seed, id, after[id].Up, p.Domain, p.Class)
			}
		}
	}
	sum.compare(t, seed, r, plan, before, after)
}

// compare checks a plan against the oracle, group by group.
func (sum *tally) compare(
	t *testing.T, seed uint64, r *placementtest.Random, plan *placement.Balance, before, after map[osdmap.PG]osdmap.Mapping,
) {
	t.Helper()
	groups := groupsOf(r)
	slices.SortFunc(groups, func(a, b oracle) int { return cmp.Compare(a.pools[0].ID, b.pools[0].ID) })
	bound := 1.0
	for _, o := range groups {
		want := o.work(before)
		_, fullest, mean := o.judge(after)
		usable, moved := mean/fullest, o.moved(before, after)
		bound = min(bound, want.bound)
		// A plan that moves more than the excess must have proven that the extra moves are necessary
		// (TestLeastMovesAreThoseOfALinearProgram). That cannot be checked for a single group if another group of the same cluster has
		// bundled shards.
		proven := plan.Moves == plan.MovesLowerBound || bundled(r.Pools)
		all, good, ok := &sum.even, &sum.evenGood, usable > want.bound-0.002 && (moved < want.excess*1.03+1e-6 || proven)
		switch {
		case bundled(o.pools): // their minimum movement is unknown
			all, good, ok = &sum.bundled, &sum.bundledGood, usable > want.bound-0.002
		case o.Bytes != nil:
			all, good, ok = &sum.uneven, &sum.unevenGood, usable > want.bound*nearBound-rounding && moved < want.excess*1.03
		}
		*all++
		if ok {
			*good++
			continue
		}
		t.Logf("seed %d, group of pool %d (of %d pools, bytes %v, domains %v): usable %.3f %% -> %.3f %%, bound %.3f %%, moved %.0f, "+
			"at least %.0f (%.3f); %s", seed, o.pools[0].ID, len(o.pools), o.Bytes != nil, domains(o),
			want.usable*100, usable*100, want.bound*100, moved, want.excess, moved/want.excess, plan.LimitedBy)
	}
	if math.Abs(bound-plan.Bound) > 1e-5 {
		t.Errorf("seed %d: the bound is %f, the plan says %f", seed, bound, plan.Bound)
	}
}

func bundled(pools []placementtest.RandomPool) bool {
	return slices.ContainsFunc(pools, func(p placementtest.RandomPool) bool { return p.Domain == placementtest.TwoRacks })
}

func domains(o oracle) (list []placementtest.Domain) {
	for _, p := range o.pools {
		list = append(list, p.Domain)
	}
	return list
}

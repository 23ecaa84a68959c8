package placement_test

import (
	"maps"
	"slices"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// balanced returns case B with its upmaps applied.
func balanced(t testing.TB) (*placementtest.Image, placement.Cluster) {
	t.Helper()
	im := placementtest.Cases()[2].Image(t)
	plan, err := placement.PlanBalance(read(t, im), placement.BalanceOptions{})
	if err != nil {
		t.Fatal(err)
	}
	im = apply(im, plan.Upmaps)
	return im, read(t, im)
}

// after returns the map that Ceph would have after a change, so that Ceph's tools read the CRUSH map edited here.
func after(t testing.TB, im *placementtest.Image, c placement.Cluster) *placementtest.Image {
	t.Helper()
	binary, err := c.Crush.Binary()
	if err != nil {
		t.Fatal(err)
	}
	next := placementtest.New(t, len(c.OSDs.OSDs), binary)
	next.Pools, next.Items = im.Pools, im.Items
	copy(next.OSDs, c.OSDs.OSDs)
	return next
}

// changesOfB lists the changes that the tests apply to case B.
var changesOfB = map[string]func(*placement.Editor) error{
	"one more host": func(e *placement.Editor) error {
		var sizes []storage.Bytes
		for _, tb := range []storage.Bytes{4, 6, 8, 10, 12, 12, 12, 14, 14, 16, 18, 20} {
			sizes = append(sizes, tb*storage.TiB)
		}
		return e.AddHost("new", sizes)
	},
	"fourteen disks replaced": func(e *placement.Editor) error {
		for osd := range crush.ItemID(14) {
			if err := e.Replace(osd*17, 20*storage.TiB); err != nil {
				return err
			}
		}
		return nil
	},
	"a host less":   func(e *placement.Editor) error { return e.RemoveHost("h3") },
	"two OSDs less": func(e *placement.Editor) error { _ = e.RemoveOSD(7); return e.RemoveOSD(100) },
	"one more OSD":  func(e *placement.Editor) error { return e.AddOSD("h5", 20*storage.TiB) },
}

func TestChangesMoveLittle(t *testing.T) {
	placementtest.NeedTools(t)
	im, before := balanced(t)
	for _, name := range slices.Sorted(maps.Keys(changesOfB)) {
		change := changesOfB[name]
		if !thorough() && name == "one more OSD" {
			continue
		}
		for _, prefer := range []placement.Prefer{placement.PreferBytes, placement.PreferPairs} {
			edit := before.Edit("")
			if err := change(edit); err != nil {
				t.Fatal(err)
			}
			cluster, err := edit.Cluster()
			if err != nil {
				t.Fatal(err)
			}
			c, err := placement.PlanChange(before, cluster, prefer)
			if err != nil {
				t.Fatal(err)
			}
			judgeChange(t, name, im, cluster, c)
		}
	}
}

// judgeChange counts moves from osdmaptool's mappings of both maps.
func judgeChange(t *testing.T, name string, im *placementtest.Image, cluster placement.Cluster, c *placement.Change) {
	t.Helper()
	file := apply(after(t, im, cluster), c.Upmaps).Write(t)
	was, is := placementtest.Mappings(t, im.Write(t)), placementtest.Mappings(t, file)
	var moves int64
	hosts := map[osdmap.PG]bool{}
	for pg, m := range is {
		seen := map[crush.ItemID]bool{}
		for _, o := range was[pg].Up {
			seen[o] = true
		}
		on := map[crush.ItemID]bool{}
		for _, o := range m.Up {
			if !seen[o] {
				moves++
			}
			on[cluster.Crush.Holder(o).ID] = true
		}
		if len(m.Up) != 3 || len(on) != 3 {
			hosts[pg] = true
		}
	}
	t.Logf("%s, sparing %s: usable %.2f %% -> %.2f %% (CRUSH alone %.2f %%, bound %.2f %%), %d moves, %.2f %% (CRUSH alone %d; "+
		"at least %d, %.2f %%), %d pairs; %s", name, c.Prefer,
		c.UsableBefore*100, c.UsableAfter*100, c.UsableCrush*100, c.Bound*100, moves, float64(moves)*100/float64(c.ShardsTotal), c.MovesCrush,
		c.MovesLowerBound, float64(c.MovesLowerBound)*100/float64(c.ShardsTotal), c.UpmapPairs, c.LimitedBy)
	if moves != c.Moves || len(hosts) > 0 {
		t.Errorf("%s: osdmaptool's mappings have %d moves, the plan %d; %d PGs are not on 3 hosts", name, moves, c.Moves, len(hosts))
	}
	if c.UsableAfter < c.Bound-0.002 || c.Prefer == placement.PreferBytes && float64(moves) > 1.01*float64(c.MovesLowerBound) {
		t.Errorf("%s, sparing %s: not good enough", name, c.Prefer)
	}
	if cancelled := placementtest.Cleanup(t, file); len(cancelled) > 0 {
		t.Errorf("%s: osdmaptool cancels %d upmaps: %s", name, len(cancelled), cancelled[0])
	}
}

// TestChangesOfUnseenClusters applies random changes to generated clusters, with and without balancing them first. osdmaptool must cancel
// none of the plan's upmaps and count the same moves, and no PG may break its rule. Plans that minimize bytes must move little more than
// the lower bound.
func TestChangesOfUnseenClusters(t *testing.T) {
	placementtest.NeedTools(t)
	var even, uneven, bundled spared
	for _, seed := range clusters(t, 0, 1) {
		changeUnseen(t, seed, seed/4%2 == 1, func(r *placementtest.Random, c, pairs *placement.Change) {
			sum := &even
			switch {
			case slices.ContainsFunc(r.Pools, func(p placementtest.RandomPool) bool { return p.Domain == placementtest.TwoRacks }):
				sum = &bundled
			case c.Known:
				sum = &uneven
			}
			sum.count(t, seed, c, pairs)
		})
	}
	t.Logf("sparing bytes, within 1 %% of the least: %d of %d with shards of one size, %d of %d of several sizes, %d of %d by racks and hosts",
		even.good, even.all, uneven.good, uneven.all, bundled.good, bundled.all)
	if even.all-even.good > max(1, even.all/10) {
		t.Errorf("%d plans for shards of one size move too much", even.all-even.good)
	}
}

// spared counts the plans that minimize moved bytes, and how many of those are good.
type spared struct{ all, good int }

// count evaluates one plan against the lower bound that the plan itself reports. The plan that minimizes upmap pairs serves as a
// cross-check: if the lower bound were too high, that plan could reach the best usable fraction with fewer moves than the bound allows.
func (s *spared) count(t *testing.T, seed uint64, c, pairs *placement.Change) {
	t.Helper()
	moved, least, others := float64(c.Moves), float64(c.MovesLowerBound), float64(pairs.Moves)
	if c.Known {
		moved, least, others = float64(c.BytesMoved), float64(c.BytesLowerBound), float64(pairs.BytesMoved)
	}
	if pairs.UsableAfter > c.Bound-1e-9 && others < least {
		t.Errorf("seed %d: %.0f are said to be the least, but %.0f do", seed, least, others)
	}
	s.all++
	if moved <= 1.01*least && c.UsableAfter > c.Bound-0.002 {
		s.good++
		return
	}
	t.Logf("seed %d: usable %.3f %%, bound %.3f %%, moved %.0f, at least %.0f (%.3f); %s",
		seed, c.UsableAfter*100, c.Bound*100, moved, least, moved/least, c.LimitedBy)
}

// TestChangesThatLeavePGsShort removes failure domains that PGs need. With seed 53, CRUSH finds no fifth host for some PGs of an
// erasure-coded pool; with seed 84, it finds no second host in a rack for some PGs of a replicated pool.
func TestChangesThatLeavePGsShort(t *testing.T) {
	placementtest.NeedTools(t)
	withoutRaceDetector(t)
	seeds := []uint64{53}
	if thorough() {
		seeds = append(seeds, 84)
	}
	for _, seed := range seeds {
		nothing := func(*placementtest.Random, *placement.Change, *placement.Change) {}
		changeUnseen(t, seed, false, nothing)
		if thorough() {
			changeUnseen(t, seed, true, nothing)
		}
	}
}

// changeUnseen changes one generated cluster, optionally balanced first, and plans with both preferences.
func changeUnseen(t *testing.T, seed uint64, balanced bool, judge func(r *placementtest.Random, bytes, pairs *placement.Change)) {
	t.Helper()
	r := placementtest.NewRandom(seed + 500)
	im := r.Image(t)
	before := readWithBytes(t, r, im)
	if balanced {
		plan, err := placement.PlanBalance(before, placement.BalanceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		im = apply(im, plan.Upmaps)
		before = readWithBytes(t, r, im)
	}
	edit := before.Edit("hdd")
	var err error
	switch seed % 4 {
	case 0:
		err = edit.RemoveOSD(crush.ItemID(seed) % crush.ItemID(len(r.OSDs)))
	case 1:
		err = edit.RemoveHost("h1")
	case 2:
		err = edit.AddHost("new", []storage.Bytes{4 * storage.TiB, 8 * storage.TiB})
	default:
		err = edit.Replace(2, 20*storage.TiB)
	}
	if err != nil {
		t.Fatal(err)
	}
	cluster, err := edit.Cluster()
	if err != nil {
		t.Fatal(err)
	}
	var plans []*placement.Change
	for _, prefer := range []placement.Prefer{placement.PreferBytes, placement.PreferPairs} {
		c, err := placement.PlanChange(before, cluster, prefer)
		if err != nil {
			t.Fatal(err)
		}
		checkChange(t, seed, r, im, cluster, c)
		plans = append(plans, c)
	}
	judge(r, plans[0], plans[1])
}

// readWithBytes reads a generated cluster's map and adds the sizes of its PGs.
func readWithBytes(t *testing.T, r *placementtest.Random, im *placementtest.Image) placement.Cluster {
	t.Helper()
	cluster := read(t, im)
	for pg, n := range r.Bytes {
		if cluster.PGs == nil {
			cluster.PGs = map[osdmap.PG]placement.PGStat{}
		}
		cluster.PGs[pg] = placement.PGStat{Bytes: n}
	}
	return cluster
}

func checkChange(
	t *testing.T, seed uint64, r *placementtest.Random, im *placementtest.Image, cluster placement.Cluster, c *placement.Change,
) {
	t.Helper()
	changed := after(t, im, cluster)
	file := apply(changed, c.Upmaps).Write(t)
	crushed, was, is := placementtest.Mappings(t, changed.Write(t)), placementtest.Mappings(t, im.Write(t)), placementtest.Mappings(t, file)
	known := *r
	for id := len(r.OSDs); id < len(cluster.OSDs.OSDs); id++ { // the new host's OSDs get their own host and rack entry
		rack := -1
		if holder := cluster.Crush.Holder(cluster.Crush.BucketNamed("new").ID); r.Racks > 0 {
			rack = int(holder.Name[1] - '0')
		}
		known.OSDs = append(known.OSDs, placementtest.RandomOSD{Host: 1000, Rack: rack, Class: "hdd"})
	}
	var moves int64
	for _, p := range r.Pools {
		for pgSeed := range p.PGs {
			pg := osdmap.PG{Pool: p.ID, Seed: pgSeed}
			if obeys(&known, p, crushed[pg].Up) && !obeys(&known, p, is[pg].Up) {
				t.Fatalf("seed %d: %s is at %v, domain %d class %q", seed, pg, is[pg].Up, p.Domain, p.Class)
			}
			for i, o := range is[pg].Up {
				if o == osdmap.None || p.Type == crush.Erasure && i < len(was[pg].Up) && was[pg].Up[i] == o ||
					p.Type != crush.Erasure && slices.Contains(was[pg].Up, o) {
					continue
				}
				moves++
			}
		}
	}
	if moves != c.Moves {
		t.Errorf("seed %d, sparing %s: osdmaptool's mappings have %d moves, the plan %d", seed, c.Prefer, moves, c.Moves)
	}
	if cancelled := placementtest.Cleanup(t, file); len(cancelled) > 0 {
		t.Errorf("seed %d, sparing %s: osdmaptool cancels %d upmaps: %s", seed, c.Prefer, len(cancelled), cancelled[0])
	}
}

func TestTheSpaceAfterAChangeIsLimitedByTheSmallestHost(t *testing.T) {
	cluster := clusterOf(t, []int{1, 1, 1}, 3, 2, "", 0)
	cluster.Disks = map[crush.ItemID]placement.Disk{0: {Size: 1 << 40}, 1: {Size: 1 << 40}, 2: {Size: 1 << 38}}
	c, err := placement.PlanChange(cluster, cluster, placement.PreferBytes)
	if err != nil {
		t.Fatal(err)
	}
	if got := c.MaxBytes(); got <= 2<<38 || got > 3<<38 {
		t.Errorf("%d of %d bytes are usable, want up to three times the smallest disk", got, c.RawAfter)
	}
}

package placement_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// dumped reads a cluster of testdata/clusters, with one of its OSD maps and CRUSH maps.
func dumped(t *testing.T, name, osds, rules string) placement.Cluster {
	t.Helper()
	get := func(file string) []byte {
		data, err := os.ReadFile(filepath.Join("testdata", "clusters", name, file))
		if err != nil {
			t.Fatal(err)
		}
		return data
	}
	var c placement.Cluster
	var err error
	if c.OSDs, err = osdmap.Parse(get(osds)); err != nil {
		t.Fatal(err)
	}
	if c.Crush, err = crush.Parse(get(rules)); err != nil {
		t.Fatal(err)
	}
	if c.PGs, c.Disks, err = placement.ParsePGDump(get("pg.json")); err != nil {
		t.Fatal(err)
	}
	return c
}

func evened(t *testing.T, c placement.Cluster, o placement.BalanceOptions) *placement.Balance {
	t.Helper()
	plan, err := placement.PlanBalance(c, o)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func hint(list []placement.Hint, key placement.HintKey) (found placement.Hint) {
	for _, h := range list {
		if h.Key == key {
			return h
		}
	}
	return found
}

// carriedOut returns the cluster with the plan's upmaps applied.
func carriedOut(c placement.Cluster, plan *placement.Balance) placement.Cluster {
	m := *c.OSDs
	m.UpmapItems = map[osdmap.PG][]osdmap.Pair{}
	for pg, pairs := range c.OSDs.UpmapItems {
		m.UpmapItems[pg] = pairs
	}
	for _, u := range plan.Upmaps {
		m.UpmapItems[u.PG] = u.Pairs
		if len(u.Pairs) == 0 {
			delete(m.UpmapItems, u.PG)
		}
	}
	c.OSDs = &m
	return c
}

// TestAPoolWithoutClassHidesNoImbalance spreads the manager's small pool over all OSDs, and each other pool over one device class. The pool
// that uses all OSDs must not hide an imbalance within a class, even if that pool is large.
func TestAPoolWithoutClassHidesNoImbalance(t *testing.T) {
	for _, bytes := range []int64{18 << 20, 300 << 30} {
		if !thorough() && bytes > 1<<30 {
			continue
		}
		c := dumped(t, "classes", "osd.json", "crush.bin")
		c.PGs[osdmap.PG{Pool: 3}] = placement.PGStat{Bytes: bytes}
		plan := evened(t, c, placement.BalanceOptions{})
		fills := map[string][]float64{}
		next := carriedOut(c, plan)
		mapper, err := osdmap.NewMapper(next.OSDs, next.Crush)
		if err != nil {
			t.Fatal(err)
		}
		load := make([]int64, len(next.OSDs.OSDs))
		for pg, stat := range next.PGs {
			m, err := mapper.Map(pg)
			if err != nil {
				t.Fatal(err)
			}
			for _, osd := range m.Up {
				load[osd] += stat.Bytes
			}
		}
		for _, d := range next.Crush.Devices {
			fills[d.Class] = append(fills[d.Class], float64(load[d.ID])/float64(next.Disks[d.ID].Size))
		}
		if hdd := fills["hdd"]; plan.Moves < 15 || slices.Max(hdd) > 1.05*slices.Min(hdd) {
			t.Errorf("a pool of %d bytes on all OSDs: %d moves, hard disks are filled to %.3f", bytes, plan.Moves, hdd)
		}
		if again := evened(t, next, placement.BalanceOptions{}); again.Moves > 0 {
			t.Errorf("a pool of %d bytes on all OSDs: %d moves after the plan was carried out", bytes, again.Moves)
		}
	}
}

func TestAPlanThatWasCarriedOutIsNotPlannedAgain(t *testing.T) {
	after := dumped(t, "few-pgs", "osd-after-plan.json", "crush.bin")
	after.OSDs.Pools = slices.DeleteFunc(after.OSDs.Pools, func(p osdmap.Pool) bool { return p.ID == 1 }) // that plan did not spread it
	for _, o := range []placement.BalanceOptions{{}, {MaxMoves: 10}} {
		if again := evened(t, after, o); len(again.Upmaps) > 0 || !strings.Contains(again.LimitedBy, "what moves gain") {
			t.Errorf("%+v: %d moves of %d bytes for %.2f %%: %s",
				o, again.Moves, again.BytesMoved, 100*(again.UsableAfter-again.UsableBefore), again.LimitedBy)
		}
	}
	for _, name := range []string{"few-pgs", "three-hosts", "four-hosts"} {
		c := dumped(t, name, "osd.json", "crush.bin")
		plan := evened(t, c, placement.BalanceOptions{})
		if plan.Moves == 0 {
			t.Errorf("%s: nothing is planned", name)
		}
		if again := evened(t, carriedOut(c, plan), placement.BalanceOptions{}); len(again.Upmaps) > 0 {
			t.Errorf("%s: %d moves after the plan", name, again.Moves)
		}
	}
}

func TestAPoolWithFewPGsGetsAHint(t *testing.T) {
	plan := evened(t, dumped(t, "few-pgs", "osd.json", "crush.bin"), placement.BalanceOptions{})
	if h := hint(plan.Hints, placement.PoolFewPGs); h.Command != "ceph osd pool set rbd pg_num 128" {
		t.Errorf("%+v", plan.Hints)
	}
	if hint(plan.Hints, placement.BalancerToo).Command != "ceph balancer off" {
		t.Errorf("%+v", plan.Hints)
	}
}

// TestACRUSHMapIsOneInAllForms checks that all formats of a map decode alike, including text from a release that omits the sizes of rules.
func TestACRUSHMapIsOneInAllForms(t *testing.T) {
	want := evened(t, dumped(t, "four-hosts", "osd.json", "crush.bin"), placement.BalanceOptions{})
	for _, form := range []string{"crush17.txt", "crush17.json"} {
		if diff := cmp.Diff(want, evened(t, dumped(t, "four-hosts", "osd.json", form), placement.BalanceOptions{})); diff != "" {
			t.Errorf("%s: %s", form, diff)
		}
	}
}

func TestCopiesThatDoNotFitAnyMoreAreNamed(t *testing.T) {
	c := dumped(t, "three-hosts", "osd.json", "crush.bin")
	for _, prefer := range []placement.Prefer{placement.PreferBytes, placement.PreferPairs} {
		edit := c.Edit("")
		if err := edit.RemoveHost("n3"); err != nil {
			t.Fatal(err)
		}
		path, err := edit.Path()
		if err != nil {
			t.Fatal(err)
		}
		change, err := placement.PlanChange(path.Before, path.After, prefer)
		if err != nil {
			t.Fatal(err)
		}
		if short := change.Short(); len(short) != 1 || !strings.Contains(short[0], "pool vm: 3 copies need 3 hosts, and there are 2") {
			t.Errorf("%s: %q", prefer, short)
		}
	}
	if short := hint(evened(t, c, placement.BalanceOptions{}).Hints, placement.PoolShort); short.Key != "" {
		t.Errorf("three hosts are enough: %+v", short)
	}
}

// TestUsableSpaceGoesByTheSizesOfDisks checks that usable space is computed from disk sizes when the CRUSH weights disagree with them.
func TestUsableSpaceGoesByTheSizesOfDisks(t *testing.T) {
	c := dumped(t, "three-hosts", "osd.json", "crush.bin")
	right := evened(t, c, placement.BalanceOptions{})
	for osd, disk := range c.Disks {
		if osd == 0 { // its disk is half as large as its weight, so it is full when the others are half full
			c.Disks[osd] = placement.Disk{Size: disk.Size / 2, Used: disk.Used / 2}
		}
	}
	wrong := evened(t, c, placement.BalanceOptions{})
	if wrong.UsableAfter > 0.55 || wrong.UsableAfter < 0.45 || wrong.Bound < wrong.UsableAfter || right.UsableAfter < 0.99 {
		t.Errorf("usable %.3f, at best %.3f; with right weights %.3f", wrong.UsableAfter, wrong.Bound, right.UsableAfter)
	}
	if h := hint(wrong.Hints, placement.WeighsOther); !strings.HasPrefix(h.Command, "ceph osd crush reweight osd.0 1.8") ||
		strings.Contains(h.Command, ";") {
		t.Errorf("%+v", wrong.Hints)
	}
}

func TestReweightsThatWereLeftAreNamed(t *testing.T) {
	c := dumped(t, "three-hosts", "osd.json", "crush.bin")
	c.OSDs.OSDs[3].Weight, c.OSDs.OSDs[7].Weight = crush.One*85/100, 0 // osd.7 is out
	if h := hint(evened(t, c, placement.BalanceOptions{}).Hints, placement.Reweighted); h.Command != "ceph osd reweight 3 1" {
		t.Errorf("%+v", h)
	}
}

func TestPoolsThatLackOSDsAreNamed(t *testing.T) {
	for _, test := range []struct {
		hosts []int
		size  int
		want  string
	}{{[]int{2}, 3, "pool rbd: 3 copies need 3 OSDs, and there are 2: add some"}, {[]int{1, 2}, 3, ""}} {
		plan := evened(t, clusterOf(t, test.hosts, test.size, 2, "", 0), placement.BalanceOptions{})
		if h := hint(plan.Hints, placement.PoolShort); h.Text != test.want {
			t.Errorf("%v: %+v", test.hosts, h)
		}
	}
}

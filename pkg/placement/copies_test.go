package placement_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"

	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

func TestCopiesFollowWhatThereIs(t *testing.T) {
	for _, test := range []struct {
		hosts []int
		want  placement.Copies
	}{
		{nil, placement.Copies{Size: 1, MinSize: 1, Spread: placement.OverOSDs}},
		{[]int{1}, placement.Copies{Size: 1, MinSize: 1, Spread: placement.OverOSDs}},
		{[]int{2}, placement.Copies{Size: 2, MinSize: 1, Spread: placement.OverOSDs}},
		{[]int{1, 1}, placement.Copies{Size: 2, MinSize: 1, Spread: placement.OverOSDs}},
		{[]int{3}, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverOSDs}},
		{[]int{12, 0}, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverOSDs}},
		{[]int{1, 2}, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverTwoHosts}},
		{[]int{1, 1, 1}, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverHosts}},
		{[]int{4, 4, 4, 4}, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverHosts}},
	} {
		if got := placement.CopiesFor(test.hosts); got != test.want {
			t.Errorf("hosts with %v OSDs: %+v, want %+v", test.hosts, got, test.want)
		}
	}
}

// clusterOf returns a cluster with the given number of OSDs on each host, and a pool of 32 PGs of 1000 bytes that is spread over OSDs.
func clusterOf(t *testing.T, hosts []int, size, minSize int, copies string, flags uint64) placement.Cluster {
	t.Helper()
	var devices, buckets, items strings.Builder
	osds, id := []map[string]any{}, 0
	for h, n := range hosts {
		fmt.Fprintf(&buckets, "host h%d {\nid %d\nalg straw2\nhash 0\n", h, -2-h)
		for range n {
			fmt.Fprintf(&devices, "device %d osd.%d\n", id, id)
			fmt.Fprintf(&buckets, "item osd.%d weight 1.000\n", id)
			osds = append(osds, map[string]any{"osd": id, "up": 1, "in": 1, "weight": 1})
			id++
		}
		buckets.WriteString("}\n")
		fmt.Fprintf(&items, "item h%d weight %d.000\n", h, n)
	}
	m, err := crush.Parse([]byte(devices.String() + "type 0 osd\ntype 1 host\ntype 10 root\n" + buckets.String() +
		"root default {\nid -1\nalg straw2\nhash 0\n" + items.String() + "}\n" +
		"rule replicated_rule {\nid 0\ntype replicated\nmin_size 1\nmax_size 10\nstep take default\nstep choose firstn 0 type osd\n" +
		"step emit\n}\n"))
	if err != nil {
		t.Fatal(err)
	}
	dump, err := json.Marshal(map[string]any{"max_osd": id, "osds": osds, "pools": []map[string]any{{
		"pool": 1, "pool_name": "rbd", "type": 1, "size": size, "min_size": minSize, "flags": 1 | flags, "pg_num": 32, "pg_placement_num": 32,
		"application_metadata": map[string]any{"rbd": map[string]string{osdmap.CopiesKey: copies}},
	}}})
	if err != nil {
		t.Fatal(err)
	}
	o, err := osdmap.Parse(dump)
	if err != nil {
		t.Fatal(err)
	}
	c := placement.Cluster{OSDs: o, Crush: m, PGs: map[osdmap.PG]placement.PGStat{}}
	for seed := range uint32(32) {
		c.PGs[osdmap.PG{Pool: 1, Seed: seed}] = placement.PGStat{Bytes: 1000}
	}
	return c
}

// TestMoreCopiesThanHostsArePlaced raises the size of pools that have one copy per host, in clusters with more OSDs than hosts.
func TestMoreCopiesThanHostsArePlaced(t *testing.T) {
	for _, test := range []struct {
		hosts         []int
		size, minSize int
		want          placement.Copies
	}{
		{[]int{2}, 1, 1, placement.Copies{Size: 2, MinSize: 1, Spread: placement.OverOSDs}},
		{[]int{1, 1}, 1, 1, placement.Copies{Size: 2, MinSize: 1, Spread: placement.OverHosts}},
		{[]int{2, 2}, 2, 1, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverTwoHosts}},
		{[]int{2, 2, 2}, 2, 1, placement.Copies{Size: 3, MinSize: 2, Spread: placement.OverHosts}},
		{[]int{2, 2}, 3, 2, placement.Copies{}}, // a host is temporarily missing
	} {
		c := clusterOf(t, test.hosts, test.size, test.minSize, "", 0)
		after, rule, err := placement.WithSpread(c.Crush, c.Crush.BucketNamed("default").ID, placement.OverHosts, test.size)
		if err != nil {
			t.Fatal(err)
		}
		c.Crush, c.OSDs.Pools[0].Rule = after, rule.ID
		r, err := c.RaiseOf(&c.OSDs.Pools[0])
		if err != nil {
			t.Fatal(err)
		}
		if got := cmp.Or(r, &placement.Raise{}).To; got != test.want {
			t.Errorf("hosts of %v, size %d: %+v, want %+v", test.hosts, test.size, got, test.want)
		}
	}
}

func TestPoolsThatLagBehindAreRaised(t *testing.T) {
	for name, test := range map[string]struct {
		hosts         []int
		size, minSize int
		copies        string
		flags         uint64
		want          string // the pool's resulting copies; "" if nothing is raised
	}{
		"a second disk":                       {[]int{2}, 1, 1, "1/1", 0, "2/1 over osds by replicated_rule, 32 kB"},
		"three disks":                         {[]int{3}, 1, 1, "1/1", 0, "3/2 over osds by replicated_rule, 64 kB"},
		"a second host":                       {[]int{2, 1}, 2, 1, "2/1", 0, "3/2 over two hosts by over_two_hosts"},
		"a third host":                        {[]int{1, 1, 1}, 2, 1, "2/1", 0, "3/2 over hosts by over_hosts"},
		"more hosts for all copies":           {[]int{3, 3, 3}, 3, 2, "3/2", 0, "3/2 over hosts by over_hosts"},
		"a raise that was cut off":            {[]int{3}, 3, 1, "1/1 to 3/2", 0, "3/2 over osds by replicated_rule, 0 B"},
		"it has what there is":                {[]int{3}, 3, 2, "3/2", 0, ""},
		"hosts are gone, and nothing is less": {[]int{1}, 3, 2, "3/2", 0, ""},
		"a person has set the size":           {[]int{3}, 2, 1, "3/2", 0, ""},
		"it was never Holdfast's":             {[]int{3}, 1, 1, "", 0, ""},
		"its size is held by its flag":        {[]int{3}, 1, 1, "1/1", osdmap.FlagNoSizeChange, ""},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterOf(t, test.hosts, test.size, test.minSize, test.copies, test.flags)
			raises, err := c.Raises()
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, r := range raises {
				got += fmt.Sprintf("%d/%d over %s by %s, %s", r.To.Size, r.To.MinSize, r.To.Spread, r.Rule, r.Bytes.Decimal())
			}
			if !strings.HasPrefix(got, test.want) || test.want == "" && got != "" {
				t.Errorf("%q, want %q", got, test.want)
			}
		})
	}
}

// TestTheRulesOfRaisesKeepCopiesApart maps all PGs with the rules that a raise creates.
func TestTheRulesOfRaisesKeepCopiesApart(t *testing.T) {
	for _, test := range []struct {
		hosts       []int
		most, least int // copies on a host
	}{{[]int{2, 1}, 2, 1}, {[]int{3, 4}, 2, 1}, {[]int{1, 2, 3}, 1, 1}} {
		c := clusterOf(t, test.hosts, 1, 1, "1/1", 0)
		to := placement.CopiesFor(test.hosts)
		after, rule, err := placement.WithSpread(c.Crush, c.Crush.BucketNamed("default").ID, to.Spread, to.Size)
		if err != nil {
			t.Fatal(err)
		}
		again, same, err := placement.WithSpread(after, c.Crush.BucketNamed("default").ID, to.Spread, to.Size)
		if err != nil || again != after || same != rule {
			t.Errorf("the rule is made twice: %+v, %v", same, err)
		}
		binary, err := after.Binary()
		if err != nil {
			t.Fatal(err)
		}
		if after, err = crush.Parse(binary); err != nil {
			t.Fatal(err)
		}
		c.OSDs.Pools[0].Size, c.OSDs.Pools[0].Rule = to.Size, rule.ID
		mapper, err := osdmap.NewMapper(c.OSDs, after)
		if err != nil {
			t.Fatal(err)
		}
		for seed := range uint32(32) {
			pg, err := mapper.Map(osdmap.PG{Pool: 1, Seed: seed})
			if err != nil {
				t.Fatal(err)
			}
			on := map[crush.ItemID]int{}
			for _, osd := range pg.Up {
				on[after.Holder(osd).ID]++
			}
			for host, n := range on {
				if n > test.most || n < test.least || len(pg.Up) != 3 {
					t.Errorf("hosts of %v: PG %x is on %v, %d on %d: %s", test.hosts, seed, pg.Up, n, host, gocmp.Diff(test.hosts, on))
				}
			}
		}
	}
}

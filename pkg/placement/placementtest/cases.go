package placementtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Host has the weights of a host's OSDs, in any unit, and its rack number if the tree has racks.
type Host struct {
	Disks []int
	Rack  int
}

// Hosts creates n hosts, each with the given number of disks. The disk sizes are drawn at random from sizes.
func Hosts(seed uint64, n, disks int, sizes ...int) []Host {
	random := rand.New(rand.NewPCG(seed, 3)) //nolint:gosec // reproducible test data
	hosts := make([]Host, n)
	for h := range hosts {
		for range disks {
			hosts[h].Disks = append(hosts[h].Disks, sizes[random.IntN(len(sizes))])
		}
	}
	return hosts
}

// Sizes are common disk sizes in TB.
var Sizes = []int{4, 6, 8, 10, 12, 14, 16, 18, 20}

// Text returns a text CRUSH map of the hosts. Rule 0 is replicated over hosts, and rule 1 is erasure-coded over hosts.
func Text(hosts []Host, racks int) string {
	var s strings.Builder
	s.WriteString("tunable choose_local_tries 0\ntunable choose_local_fallback_tries 0\ntunable choose_total_tries 50\n" +
		"tunable chooseleaf_descend_once 1\ntunable chooseleaf_vary_r 1\ntunable chooseleaf_stable 1\ntunable straw_calc_version 1\n")
	osd := 0
	for _, h := range hosts {
		for range h.Disks {
			fmt.Fprintf(&s, "device %d osd.%d\n", osd, osd)
			osd++
		}
	}
	s.WriteString("type 0 osd\ntype 1 host\ntype 2 rack\ntype 3 root\n")
	osd = 0
	for i, h := range hosts {
		fmt.Fprintf(&s, "host h%d {\n\talg straw2\n", i)
		for _, size := range h.Disks {
			fmt.Fprintf(&s, "\titem osd.%d weight %d.000\n", osd, size)
			osd++
		}
		s.WriteString("}\n")
	}
	for r := range racks {
		fmt.Fprintf(&s, "rack r%d {\n\talg straw2\n", r)
		for i, h := range hosts {
			if h.Rack == r {
				fmt.Fprintf(&s, "\titem h%d\n", i)
			}
		}
		s.WriteString("}\n")
	}
	s.WriteString("root default {\n\talg straw2\n")
	for r := range racks {
		fmt.Fprintf(&s, "\titem r%d\n", r)
	}
	for i := range hosts {
		if racks == 0 {
			fmt.Fprintf(&s, "\titem h%d\n", i)
		}
	}
	s.WriteString("}\n")
	for i, kind := range []string{"replicated", "erasure"} {
		fmt.Fprintf(&s,
			"rule r%d {\n\tid %d\n\ttype %s\n\tmin_size 1\n\tmax_size 10\n\tstep take default\n\tstep chooseleaf %s 0 type host\n\tstep emit\n}\n",
			i, i, kind, []string{"firstn", "indep"}[i])
	}
	return s.String()
}

// Case is a cluster for comparing balancers.
type Case struct {
	Name  string
	Hosts []Host
	Pools []Pool
}

// Image builds the case's OSD map.
func (c Case) Image(t testing.TB) *Image {
	t.Helper()
	osds := 0
	for _, h := range c.Hosts {
		osds += len(h.Disks)
	}
	im := New(t, osds, Compile(t, Text(c.Hosts, 0)))
	im.Pools = c.Pools
	return im
}

func replicated(pgs uint32) Pool {
	return Pool{ID: 1, Type: crush.Replicated, Size: 3, Rule: 0, PGs: pgs, PGPs: pgs}
}

// Cases returns the small cases. Case A has equal hosts with two disk sizes. A3 has one host with half of all space. B has twenty hosts
// with mixed disks, and BE is B with an erasure-coded pool.
func Cases() []Case {
	equal := []Host{{Disks: []int{4, 4, 8, 8}}, {Disks: []int{4, 4, 8, 8}}, {Disks: []int{4, 4, 8, 8}}}
	odd := []Host{{Disks: []int{4, 4, 4, 4}}, {Disks: []int{4, 4, 4, 4}}, {Disks: []int{8, 8, 8, 8}}, {Disks: []int{16, 16, 16, 16}}}
	mixed := Hosts(1, 20, 12, Sizes...)
	return []Case{
		{"A", equal, []Pool{replicated(512)}},
		{"A3", odd, []Pool{replicated(512)}},
		{"B", mixed, []Pool{replicated(8192)}},
		{"BE", mixed, []Pool{{ID: 1, Type: crush.Erasure, Size: 6, Rule: 1, PGs: 4096, PGPs: 4096}}},
	}
}

// LargeCases returns case C, with 2400 OSDs, and case D, with 10,000 OSDs. The weights of case D are in units of 2 TB, because a root
// weight of 65,536 or more overflows.
func LargeCases() []Case {
	return []Case{
		{"C", Hosts(2, 100, 24, Sizes...), []Pool{replicated(65536)}},
		{"D", Hosts(3, 400, 25, 2, 3, 4, 5, 6, 7, 8, 9, 10), []Pool{replicated(262144)}},
	}
}

// Twelve returns a case with eleven replicated pools and one 4+2 erasure-coded pool on the hosts of case B. It also returns the PG sizes
// before replication. Sizes differ between pools, and by up to 10 % within a pool.
func Twelve(seed uint64) (Case, map[osdmap.PG]int64) {
	random := rand.New(rand.NewPCG(seed, 5)) //nolint:gosec // reproducible test data
	c := Case{Name: "12 pools", Hosts: Hosts(1, 20, 12, Sizes...)}
	bytes := map[osdmap.PG]int64{}
	for id := range int64(12) {
		pool := replicated(32 << random.IntN(6))
		pool.ID = id + 1
		if id == 11 {
			pool = Pool{ID: 12, Type: crush.Erasure, Size: 6, Rule: 1, PGs: 2048, PGPs: 2048}
		}
		size := int64(1+random.IntN(40)) << 30
		for pg := range pool.PGs {
			bytes[osdmap.PG{Pool: pool.ID, Seed: pg}] = size + random.Int64N(size/5) - size/10
		}
		c.Pools = append(c.Pools, pool)
	}
	return c, bytes
}

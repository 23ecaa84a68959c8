// Package osdmap models what Ceph's OSD map adds to CRUSH: the pools, which OSDs exist and are up and in, and the overrides (upmap, primary
// affinity, pg_temp). It parses the JSON of `ceph osd dump` and `osdmaptool --dump json`, and maps placement groups exactly as clients and
// daemons do (src/osd/OSDMap.cc). It is pure: it must not import os, net or any source of time or randomness.
package osdmap

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// None marks an empty position of an erasure-coded PG, and NoPrimary a PG without a primary.
const (
	None      = crush.None
	NoPrimary = crush.ItemID(-1)
)

// PG names a placement group.
type PG struct {
	Pool int64
	Seed uint32
}

// String returns the name as Ceph prints it: the pool in decimal, the seed in hexadecimal.
func (p PG) String() string { return fmt.Sprintf("%d.%x", p.Pool, p.Seed) }

// ParsePG reads a name such as "1.1f".
func ParsePG(text string) (PG, error) {
	pool, seed, ok := strings.Cut(text, ".")
	id, err := strconv.ParseInt(pool, 10, 64)
	if ok && err == nil && id >= 0 {
		if n, err := strconv.ParseUint(seed, 16, 32); err == nil {
			return PG{Pool: id, Seed: uint32(n)}, nil
		}
	}
	return PG{}, fault.New(fault.Invalid, "%q is not a placement group: want POOL.SEED, such as 1.1f", text)
}

// Compare orders PGs by pool, then by seed.
func (p PG) Compare(q PG) int {
	if p.Pool != q.Pool {
		if p.Pool < q.Pool {
			return -1
		}
		return 1
	}
	return int(int64(p.Seed) - int64(q.Seed))
}

// flagHashPSPool makes pools with the same number of PGs map differently (pg_pool_t::FLAG_HASHPSPOOL). Every current pool has it.
const flagHashPSPool = 1

// Pool is a pool in the OSD map.
type Pool struct {
	ID            int64
	Name          string
	Type          uint8 // crush.Replicated or crush.Erasure
	Size, MinSize int
	Rule          int
	PGs, PGPs     uint32 // pg_num and pgp_num
	Pending       uint32 // pg_num_pending: less than PGs while a merge is pending
	Flags         uint64
	Profile       string // the erasure-code profile
	// RuleByID is set for Ceph 17 and later, where Rule is the rule's ID and rules apply to pools of any size. See RuleOf.
	RuleByID bool
	// Application is the pool's application, or the first by name if there are several. Copies is the value of CopiesKey in the application
	// metadata.
	Application, Copies string
}

// CopiesKey is the key in a pool's application metadata under which Holdfast records the copies that it set.
const CopiesKey = "holdfast_copies"

// FlagNoSizeChange makes the monitors refuse to change a pool's size (pg_pool_t::FLAG_NOSIZECHANGE).
const FlagNoSizeChange = 1 << 6

// Erasure reports whether the pool is erasure-coded, so that the order of a PG's OSDs matters.
func (p *Pool) Erasure() bool { return p.Type == crush.Erasure }

// Merging reports whether a PG is the source or target of a pending merge. Monitors cancel the upmaps of such PGs (pg_t::is_merge_source,
// is_merge_target).
func (p *Pool) Merging(seed uint32) bool {
	if p.Pending >= p.PGs {
		return false
	}
	if seed >= p.Pending {
		return true
	}
	for source := p.Pending; source < p.PGs; source++ {
		if stableMod(source, p.Pending) == seed {
			return true
		}
	}
	return false
}

// OSD is an OSD in the map. The zero value is a nonexistent OSD.
type OSD struct {
	Exists, Up bool
	Weight     crush.Weight // reweight: 1.0 in, 0 out
	Affinity   uint32       // primary affinity, 0 to FullAffinity
}

// FullAffinity is the default primary affinity (CEPH_OSD_MAX_PRIMARY_AFFINITY).
const FullAffinity = 0x10000

// Pair is one entry of pg_upmap_items. It replaces the OSD From with the OSD To.
type Pair struct{ From, To crush.ItemID }

// Ratios are the utilizations of an OSD above which Ceph warns, refuses backfill, and refuses writes.
type Ratios struct{ NearFull, BackfillFull, Full float64 }

// DefaultRatios returns the ratios of a new Ceph cluster.
func DefaultRatios() Ratios { return Ratios{NearFull: 0.85, BackfillFull: 0.90, Full: 0.95} }

// IsDownAndIn reports whether an OSD is down, but Ceph still maps data to it.
func (o OSD) IsDownAndIn() bool { return o.Exists && !o.Up && o.Weight > 0 }

// Map is an OSD map without its CRUSH map.
type Map struct {
	Epoch       int64
	CrushEpoch  int64    // crush_version, which counts changes of the CRUSH map
	Flags       []string // the flags that are set, such as norebalance
	Pools       []Pool   // sorted by ID
	OSDs        []OSD    // indexed by ID; its length is max_osd
	Upmap       map[PG][]crush.ItemID
	UpmapItems  map[PG][]Pair
	Temp        map[PG][]crush.ItemID
	PrimaryTemp map[PG]crush.ItemID
	Ratios      Ratios
	// Profiles are the erasure-code profiles by name: k, m, plugin and so on.
	Profiles map[string]map[string]string
	// MinCompatClient is the oldest release that clients may have; see TakesUpmaps.
	MinCompatClient string
}

// TakesUpmaps reports whether all clients are required to support pg_upmap_items, which was introduced in luminous. Release names are in
// alphabetical order. It is also true if the map names no release.
func (m *Map) TakesUpmaps() bool { return m.MinCompatClient == "" || m.MinCompatClient >= "luminous" }

// Pool returns the pool with that id, or nil.
func (m *Map) Pool(id int64) *Pool {
	for i := range m.Pools {
		if m.Pools[i].ID == id {
			return &m.Pools[i]
		}
	}
	return nil
}

// DataShards returns the result of the package-level DataShards function for one of the map's pools.
func (m *Map) DataShards(p *Pool) int { return DataShards(p.Type, p.Size, m.Profiles[p.Profile]) }

// DataShards returns the number of shards that a PG's data is split into: k for an erasure-coded pool, 1 for a replicated one. An unknown
// profile counts as size - 1.
func DataShards(kind uint8, size int, profile map[string]string) int {
	if kind != crush.Erasure {
		return 1
	}
	if k, err := strconv.Atoi(profile["k"]); err == nil && k > 0 {
		return k
	}
	return max(1, size-1)
}

// Existing counts the OSDs that exist.
func (m *Map) Existing() int {
	n := 0
	for _, o := range m.OSDs {
		if o.Exists {
			n++
		}
	}
	return n
}

// AllDown reports whether OSDs exist and none is up, as in the map of monitors that run without any OSD.
func (m *Map) AllDown() bool {
	return m.Existing() > 0 && !slices.ContainsFunc(m.OSDs, func(o OSD) bool { return o.Exists && o.Up })
}

// MarkUp marks every existing OSD as up.
func (m *Map) MarkUp() {
	for i := range m.OSDs {
		m.OSDs[i].Up = m.OSDs[i].Exists
	}
}

// MarkUpIn marks every OSD as existing, up and in, as `osdmaptool --mark-up-in` does.
func (m *Map) MarkUpIn() {
	for i := range m.OSDs {
		affinity := m.OSDs[i].Affinity
		if !m.OSDs[i].Exists {
			affinity = FullAffinity
		}
		m.OSDs[i] = OSD{Exists: true, Up: true, Weight: crush.One, Affinity: affinity}
	}
}

package placement

import (
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Profile is the workload of a pool.
type Profile string

// The profiles.
const (
	RBD    Profile = "rbd"
	CephFS Profile = "cephfs"
	Search Profile = "search"
	Backup Profile = "backup"
)

// Policy holds the requirements for a pool. Zero fields are inherited: see Inherit.
type Policy struct {
	Profile  Profile       `json:"profile,omitempty"`
	Bytes    storage.Bytes `json:"bytes,omitempty"`   // the amount of data to store, before replication
	Objects  int64         `json:"objects,omitempty"` // 0: not known
	Failures int           `json:"failures,omitempty"`
	// Size is an exact number of copies; DataChunks and CodingChunks are an exact erasure code. If any of them is set, Failures is ignored.
	Size         int `json:"size,omitempty"`
	DataChunks   int `json:"data_chunks,omitempty"`
	CodingChunks int `json:"coding_chunks,omitempty"`
	// Domain is the requested failure domain. If there are too few buckets of that type, Advise falls back to the next lower level and
	// reports the fallback. Package pools only accepts such a fallback for a new pool if Domain is empty.
	Domain string `json:"failure_domain,omitempty"`
	Class  string `json:"device_class,omitempty"`
	// PGBytes is the maximum size of a PG, and PGsPerOSD the maximum number of PGs on an OSD.
	PGBytes   storage.Bytes `json:"pg_bytes,omitempty"`
	PGsPerOSD int           `json:"pgs_per_osd,omitempty"`
	// OSDMemory is osd_memory_target. Each PG of an OSD uses some of it.
	OSDMemory storage.Bytes `json:"osd_memory,omitempty"`
	// MinPGs and MaxPGs limit pg_num. PGsPerOSD and OSDMemory take precedence over MinPGs.
	MinPGs int `json:"min_pgs,omitempty"`
	MaxPGs int `json:"max_pgs,omitempty"`
	// Grouping puts several copies into each failure domain. It needs Size, and is inherited with it.
	Grouping Grouping `json:"grouping,omitzero"`
}

// DefaultPolicy returns the defaults: tolerate one failure, use hosts as the failure domain, limit PGs to 50 GB (the largest shard size
// that Elasticsearch's guide recommends), and assume 100 PGs (mon_target_pg_per_osd) and 4 GiB of memory (osd_memory_target) per OSD.
func DefaultPolicy() Policy {
	return Policy{Profile: RBD, Failures: 1, Domain: "host", PGBytes: 50e9, PGsPerOSD: 100, OSDMemory: 4 * storage.GiB}
}

// Inherit fills unset fields from the parent policy. A pool inherits from its device class, a class from the cluster, and the cluster from
// DefaultPolicy.
func (p Policy) Inherit(above Policy) Policy {
	set(&p.Profile, above.Profile)
	set(&p.Bytes, above.Bytes)
	set(&p.Objects, above.Objects)
	if !p.NamesCopies() {
		p.Size, p.DataChunks, p.CodingChunks = above.Size, above.DataChunks, above.CodingChunks
		set(&p.Grouping, above.Grouping)
	}
	set(&p.Failures, above.Failures)
	set(&p.Domain, above.Domain)
	set(&p.Class, above.Class)
	set(&p.PGBytes, above.PGBytes)
	set(&p.PGsPerOSD, above.PGsPerOSD)
	set(&p.OSDMemory, above.OSDMemory)
	set(&p.MinPGs, above.MinPGs)
	set(&p.MaxPGs, above.MaxPGs)
	return p
}

// NamesCopies reports whether the policy specifies an exact number of copies or shards. If not, the number depends on the available OSDs
// and hosts.
func (p Policy) NamesCopies() bool {
	return p.Failures > 0 || p.Size > 0 || p.DataChunks > 0 || p.CodingChunks > 0
}

// Check rejects invalid policies.
func (p Policy) Check() error {
	code := p.DataChunks != 0 || p.CodingChunks != 0
	switch {
	case p.Failures < 0 || p.Failures > 4:
		return fault.New(fault.Invalid, "the number of failures to survive must be 1 to 4, not %d", p.Failures)
	case p.Size < 0 || p.Size > maxSize:
		return fault.New(fault.Invalid, "the pool size (number of copies) must be 1 to %[2]d, not %[1]d", p.Size, maxSize)
	case code && p.Size != 0:
		return fault.New(fault.Invalid,
			"a pool can have either a replica count (size) or an erasure code (data_chunks, coding_chunks), but not both")
	case code && (p.DataChunks < 2 || p.CodingChunks < 1 || p.DataChunks+p.CodingChunks > maxShards):
		return fault.New(fault.Invalid,
			"invalid erasure code %d+%d: it needs at least 2 data chunks and 1 coding chunk, and at most %d chunks in total",
			p.DataChunks, p.CodingChunks, maxShards)
	case p.Bytes < 0 || p.PGBytes < 0 || p.OSDMemory < 0 || p.Objects < 0 || p.PGsPerOSD < 0 || p.MinPGs < 0 || p.MaxPGs < 0:
		return fault.New(fault.Invalid, "sizes and counts cannot be negative")
	case p.Profile != "" && !slices.Contains([]Profile{RBD, CephFS, Search, Backup}, p.Profile):
		return fault.New(fault.Invalid, "the profile %q is not one of rbd, cephfs, search, backup", p.Profile)
	}
	return p.Grouping.check(p.Size)
}

// Monitors accept up to 10 copies (OSDMonitor::prepare_command_pool_set). Erasure codes in practical use have fewer than 20 shards.
const (
	maxSize   = 10
	maxShards = 20
)

func set[T comparable](to *T, from T) {
	var zero T
	if *to == zero {
		*to = from
	}
}

// Level is the number of buckets of one type.
type Level struct {
	Type  string `json:"type"`
	Count int    `json:"count"`
}

// Inventory lists the levels available to a pool, from the widest ("rack") to "osd".
type Inventory struct {
	Levels []Level `json:"levels"`
}

// OSDs returns the number of OSDs.
func (v Inventory) OSDs() int { return v.Count("osd") }

// Count returns the number of buckets of a type.
func (v Inventory) Count(kind string) int {
	for _, l := range v.Levels {
		if l.Type == kind {
			return l.Count
		}
	}
	return 0
}

// Advice is the recommended pool for a policy, together with the inputs.
type Advice struct {
	Policy    Policy    `json:"policy"`
	Inventory Inventory `json:"inventory"`

	Type    string `json:"type"` // replicated or erasure
	Size    int    `json:"size"`
	MinSize int    `json:"min_size"`
	K       int    `json:"k,omitempty"`
	M       int    `json:"m,omitempty"`
	Domain  string `json:"failure_domain"`
	PGs     int    `json:"pg_num"`
	// Survives lists, from the widest level down, how many buckets can fail at once without data loss.
	Survives []Survival `json:"survives"`
	// Rule has the steps of the CRUSH rule, and ECProfile the settings of the erasure-code profile.
	Rule      []string          `json:"rule"`
	ECProfile map[string]string `json:"erasure_code_profile,omitempty"`
	Raw       storage.Bytes     `json:"raw_bytes"`
	// PGHolds gives the expected size of a PG, and PGsOnOSD the expected number of shards on an OSD.
	PGHolds  storage.Bytes `json:"bytes_per_pg"`
	PGsOnOSD float64       `json:"pgs_per_osd"`
	// Binding names the constraint that determined pg_num. Reasons explain each choice.
	Binding string   `json:"binding_constraint"`
	Reasons []string `json:"reasons"`
	// Index is set for the search profile.
	Index *Index `json:"index,omitempty"`
}

// Survival describes how many racks, hosts or OSDs a pool can lose at once without data loss, in the worst placement.
type Survival struct {
	Domain   string `json:"failure_domain"`
	Failures int    `json:"failures"`
}

// Index is the recommended sharding of a search index that does its own replication.
type Index struct {
	Shards   int           `json:"primary_shards"`
	Replicas int           `json:"replicas"`
	Shard    storage.Bytes `json:"bytes_per_shard"`
	Reasons  []string      `json:"reasons"`
}

// Limits for PGs. A PG uses about 2 MiB of an OSD's memory besides the cache: its log has up to 10,000 entries of about 200 bytes
// (osd_max_pg_log_entries). PGs may use a quarter of the memory target. A PG of more than about 250,000 objects is slow to scrub and to
// list.
const (
	pgMemory     = 2 * storage.MiB
	pgMemoryPart = 4
	pgObjects    = 250_000
	maxPGNum     = 65536 // mon_max_pool_pg_num
)

// Advise recommends a pool for a policy.
func Advise(p Policy, v Inventory) (*Advice, error) {
	p = p.Inherit(DefaultPolicy())
	if err := p.Check(); err != nil {
		return nil, err
	}
	switch {
	case p.Bytes <= 0:
		return nil, fault.New(fault.Invalid, "specify the expected amount of data, such as 30TB")
	case v.OSDs() < 1:
		return nil, fault.New(fault.Invalid, "specify the number of OSDs")
	}
	a := &Advice{Policy: p, Inventory: v}
	if err := a.redundancy(); err != nil {
		return nil, err
	}
	a.computeTolerance()
	a.makeRule()
	a.placementGroups()
	if p.Profile == Search {
		a.index()
	}
	return a, nil
}

func (a *Advice) addReason(format string, args ...any) {
	a.Reasons = append(a.Reasons, fmt.Sprintf(format, args...))
}

// redundancy chooses the pool's type, size and failure domain.
func (a *Advice) redundancy() error {
	switch p := a.Policy; {
	case p.DataChunks > 0:
		a.Type, a.K, a.M, a.Size = "erasure", p.DataChunks, p.CodingChunks, p.DataChunks+p.CodingChunks
		a.MinSize = ErasureMinSize(a.K, a.M)
		a.addReason("erasure coding %d+%d: the policy names it", a.K, a.M)
		if a.M == 1 {
			a.addReason(
				"beware: after a failure writes go on without a shard to spare, and the next fault loses them; with 2 coding chunks there is one")
		}
		return a.domain(a.Size)
	case p.Grouping.Copies > 0:
		a.groupCopies()
		return nil
	case p.Profile == Backup && p.Size == 0 && a.erasure():
		return nil
	}
	a.Type = "replicated"
	a.copies()
	return a.domain(a.Size)
}

// safeCopies is the smallest pool size at which writes continue after a failure and are never acknowledged with only one copy. That
// requires a min_size of 2, plus one spare copy. Ceph has the same defaults (osd_pool_default_size 3, min_size 2), and its documentation
// warns against a min_size of 1.
const safeCopies = 3

// WantedCopies returns the size of a replicated pool with this policy, if there are enough failure domains and the policy names no size.
func (p Policy) WantedCopies() int {
	if p.Profile == Search {
		return 2
	}
	return max(p.Failures+1, safeCopies)
}

// ReplicatedMinSize returns the min_size of a pool with the given number of copies.
func ReplicatedMinSize(size int) int { return max(1, size-1) }

// ErasureMinSize returns the min_size of a pool with k data chunks and m coding chunks.
func ErasureMinSize(k, m int) int { return k + min(1, m-1) }

// copies decides size and min_size of a replicated pool.
func (a *Advice) copies() {
	if n := a.Policy.Size; n > 0 {
		a.Size, a.MinSize = n, ReplicatedMinSize(n)
		a.addReason("size %d, min_size %d: the policy names the size", a.Size, a.MinSize)
		if a.MinSize == 1 {
			a.addReason(
				"beware: while a disk is away there is a single copy or none, and the next fault loses what was written; size 3 would have min_size 2")
		}
		return
	}
	least := a.Policy.Failures + 1
	a.Size = a.Policy.WantedCopies()
	if a.Policy.Profile == Search {
		a.MinSize = 1
		a.addReason(
			"size 2, min_size 1: the store keeps a whole copy in another volume for each of its replicas, and makes a lost volume anew from those")
		return
	}
	level, n := a.widest(a.Size)
	if wider, _ := a.widest(least); n < a.Size || level != wider {
		a.Size = least // a wider failure domain matters more than the extra copy
	}
	a.MinSize = ReplicatedMinSize(a.Size)
	if a.Size == least {
		a.addReason("size %d: a copy more than the %s to survive", a.Size, plural.Count(a.Policy.Failures, "failure"))
	} else {
		a.addReason("size %d: %d would hold the data after %s, but then writes would have to stop (min_size 2) or go to a single copy "+
			"(min_size 1), which the next fault loses", a.Size, least, plural.Count(a.Policy.Failures, "failure"))
	}
	a.addReason("min_size %d: writes go on after 1 failure", a.MinSize)
	if a.MinSize == 1 {
		a.addReason("beware: after a failure writes go to a single copy, and the next fault loses them; with a third of the failure domain it " +
			"would be size 3 and min_size 2")
	}
}

// erasure chooses k+m, so that m covers the failures to tolerate and one bucket stays spare for recovery. It returns false if there are too
// few buckets.
func (a *Advice) erasure() bool {
	m := a.Policy.Failures + 1
	level, n := a.widest(m + 2)
	k := 0
	for _, try := range []int{8, 4, 2} {
		if n >= try+m {
			k = try
			break
		}
	}
	if wide := a.widestSpreadLevel(level); k > 0 && wide != "" {
		a.addReason("replicated: erasure coding that survives %s of a %s needs %d of them, and over %s one %s may hold more shards "+
			"than can be lost", plural.Count(a.Policy.Failures, "failure"), wide, m+2, level, wide)
		return false
	}
	if k == 0 {
		a.addReason("replicated: erasure coding that writes after %s needs %d of a failure domain, and there are %d",
			plural.Count(a.Policy.Failures, "failure"), m+2, n)
		return false
	}
	a.Type, a.K, a.M, a.Size, a.MinSize, a.Domain = "erasure", k, m, k+m, k+1, level
	a.addReason("erasure coding %d+%d: backups are written once in large pieces, and take %.2f times their size instead of %d",
		k, m, float64(k+m)/float64(k), m+1)
	a.addReason("m is %d, a failure more than is to be survived: writes need min_size %d shards", m, k+1)
	if a.Domain != a.Policy.Domain {
		a.addReason("failure domain %s: there is one %s", a.Domain, a.Policy.Domain)
	}
	return true
}

// widestSpreadLevel returns the widest level that has several buckets and is above the given level, or "" if there is none. Levels above
// the policy's failure domain are ignored. If shards are only spread across the given level, several of them may share a bucket at the
// returned level.
func (a *Advice) widestSpreadLevel(level string) string {
	open := false
	for _, l := range a.Inventory.Levels {
		if l.Type == level {
			return ""
		}
		if open = open || l.Type == a.Policy.Domain; open && l.Count > 1 {
			return l.Type
		}
	}
	return ""
}

// computeTolerance calculates the tolerated failures. A bucket above the failure domain may hold one copy or shard for each failure domain
// in it.
func (a *Advice) computeTolerance() {
	spare := a.Size - max(1, a.K)
	domains, below, together := 0, false, max(1, a.Policy.Grouping.Copies)
	for _, l := range a.Inventory.Levels {
		if l.Type == a.Domain {
			domains = l.Count
		}
	}
	for _, l := range a.Inventory.Levels {
		below = below || l.Type == a.Domain
		if l.Count < 1 {
			continue
		}
		if l.Type == a.Policy.Grouping.SubDomain {
			together = 1
		}
		s := Survival{l.Type, spare / together}
		if !below {
			s.Failures = spare / min(a.Size, max(1, domains-l.Count+1)*together) // each of the other buckets holds at least one failure domain
		}
		if s.Failures == 0 {
			a.addReason("beware: one %s may hold more copies or shards of the same data than can be lost, so its death can lose data", l.Type)
		}
		a.Survives = append(a.Survives, s)
	}
}

// domain chooses the policy's failure domain, or the next lower level with enough buckets.
func (a *Advice) domain(need int) error {
	level, n := a.widest(need)
	if n < need {
		what := "copies"
		if a.K > 0 {
			what = "shards"
		}
		return fault.New(fault.Precondition, "%[1]d %[3]s need %[1]d OSDs, but there are only %[2]d: add disks first", need, n, what)
	}
	a.Domain = level
	if level != a.Policy.Domain {
		a.addReason("failure domain %s: there are not %d of %s; when there are, `holdfast pool raise` spreads the copies over them",
			level, need, a.Policy.Domain)
	} else {
		a.addReason("failure domain %s: there are %d, and %d are needed", level, n, need)
	}
	return nil
}

// widest searches from the policy's failure domain downwards, and returns the first level that has at least the needed number of buckets.
// If there is none, it returns the last level.
func (a *Advice) widest(need int) (level string, count int) {
	from := a.Policy.Domain
	if a.Inventory.Count(from) == 0 && from != "osd" { // without zones or racks, hosts are the next level
		from = "host"
	}
	open := false
	for _, l := range a.Inventory.Levels {
		if open = open || l.Type == from; open {
			if level, count = l.Type, l.Count; count >= need {
				return level, count
			}
		}
	}
	if level == "" {
		return "osd", a.Inventory.OSDs()
	}
	return level, count
}

// placementGroups chooses pg_num: a power of two that is large enough for the bytes and objects, within the limits of the OSDs.
func (a *Advice) placementGroups() {
	p, osds := a.Policy, float64(a.Inventory.OSDs())
	shards := max(1, a.K)
	stored := float64(p.Bytes)
	if p.Profile == Search {
		stored *= float64(1 + p.Failures) // the search index also stores its own replicas in the pool
	}
	bySize := stored / float64(shards) / float64(p.PGBytes)
	byObjects := float64(p.Objects) / pgObjects
	byEven := osds * 32 / float64(a.Size)
	byBudget := osds * float64(p.PGsPerOSD) / float64(a.Size)
	byMemory := osds * float64(p.OSDMemory) / pgMemoryPart / float64(pgMemory) / float64(a.Size)
	want, binding := bySize, fmt.Sprintf("PG size: at most %s a shard", p.PGBytes.Decimal())
	if byObjects > want {
		want, binding = byObjects, fmt.Sprintf("objects: at most %d a PG", pgObjects)
	}
	if byEven > want {
		want, binding = byEven, "evenness: some 32 shards an OSD, or single PGs show in how full OSDs are"
	}
	if float64(p.MinPGs) > want {
		want, binding = float64(p.MinPGs), fmt.Sprintf("the policy's minimum of %d PGs", p.MinPGs)
	}
	if byBudget < want {
		want, binding = byBudget, fmt.Sprintf("PG budget: %d an OSD", p.PGsPerOSD)
	}
	if byMemory < want {
		want, binding = byMemory, fmt.Sprintf("memory: a quarter of %s for PGs of %s", p.OSDMemory, pgMemory)
	}
	a.PGs, a.Binding = powerOfTwo(want, min(byBudget, byMemory)*1.5), binding
	if limit := float64(p.MaxPGs); p.MaxPGs > 0 && a.PGs > p.MaxPGs {
		a.PGs, a.Binding = powerOfTwo(limit, limit), fmt.Sprintf("the policy's maximum of %d PGs", p.MaxPGs)
	}
	a.PGHolds = storage.Bytes(stored / float64(a.PGs))
	a.PGsOnOSD = math.Round(float64(a.PGs)*float64(a.Size)/osds*10) / 10
	a.Raw = storage.Bytes(stored * float64(a.Size) / float64(shards))
	a.addReason("pg_num %d, a power of two: bytes ask for %.0f, objects for %.0f, evenness for %.0f; the PG budget allows %.0f, memory %.0f",
		a.PGs, bySize, byObjects, byEven, byBudget, byMemory)
	if a.PGs < p.MinPGs {
		a.addReason("beware: pg_num stays below the requested %d (%s)", p.MinPGs, a.Binding)
	} else if p.MinPGs+p.MaxPGs > 0 {
		a.addReason("pg_num follows from %s", a.Binding)
	}
}

// powerOfTwo rounds a value up to a power of two, or down if rounding up would exceed the given maximum. The result is always within the
// monitors' limits.
func powerOfTwo(want, most float64) int {
	n := 1 << bits.Len(uint(max(0, math.Ceil(want)-1)))
	if float64(n) > most {
		n /= 2
	}
	return min(max(n, 1), maxPGNum)
}

// Limits for an index's shards. Elasticsearch's guide recommends 10 to 50 GB and at most 200 million documents per shard. The older rule of
// 20 shards per GB of heap was retired in 8.3.
const (
	indexShard     = 40e9
	indexDocuments = 200_000_000
)

// index recommends the sharding of a search index.
func (a *Advice) index() {
	p := a.Policy
	byBytes := math.Ceil(float64(p.Bytes) / indexShard)
	byDocuments := math.Ceil(float64(p.Objects) / indexDocuments)
	i := &Index{Shards: int(max(1, byBytes, byDocuments)), Replicas: p.Failures}
	i.Shard = storage.Bytes(float64(p.Bytes) / float64(i.Shards))
	i.Reasons = append(i.Reasons,
		fmt.Sprintf("%d primary shards of %s: 10 to 50 GB are what search and recovery go well with; by documents (at most %d a shard) it "+
			"would take %.0f", i.Shards, i.Shard.Decimal(), indexDocuments, byDocuments),
		fmt.Sprintf("%s: as many as nodes that may fail at once; each costs its part of every write", plural.Count(i.Replicas, "replica")),
		"the bytes are those of the primaries; the store itself writes them once more for each replica, so the pool has to hold all of them",
		fmt.Sprintf("of its pool such a store should ask the least: it survives the loss of a volume by itself, so that size %d keeps %d "+
			"copies of everything. A pool a host of size 1, with each node's volumes on its own, keeps %d, but every lost disk then means copying "+
			"its shards anew over the network", a.Size, a.Size*(1+i.Replicas), 1+i.Replicas))
	a.Index = i
}

// Package crush computes where CRUSH places data, exactly as Ceph does (src/crush/mapper.c), and reads and writes CRUSH maps. For a given
// map, rule and input, the result is identical to that of every Ceph client and daemon. It is pure: it must not import os, net, or any
// source of time or randomness.
package crush

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// ItemID identifies an item of a bucket: an OSD (0 and up) or a bucket (below 0).
type ItemID int32

// None marks a position for which an erasure-coded rule found no OSD (CRUSH_ITEM_NONE).
const None ItemID = 0x7fffffff

// undefined marks a position that indep has not filled yet (CRUSH_ITEM_UNDEF).
const undefined ItemID = 0x7ffffffe

// Weight is a 16.16 fixed-point number: 0x10000 is 1.0. For a bucket's items, 1.0 stands for 1 TiB by convention. For an OSD's reweight,
// 1.0 means in and 0 means out.
type Weight uint32

// One represents the weight 1.0.
const One Weight = 0x10000

// MaxWeight is the largest weight of an item in a text map (CRUSH_MAX_BUCKET_WEIGHT in crush.h). Ceph's compiler rejects OSD weights above
// 100.0, even in maps that crushtool wrote itself. Real clusters have larger weights, so this package accepts them.
const MaxWeight = 65535 * One

// The largest IDs that a map may use. Ceph has no such limit. This package needs one because, like Ceph, it allocates memory according to
// the largest ID.
const (
	maxDevices = 1 << 20
	maxBuckets = 1 << 20
	maxRules   = 1 << 8 // CRUSH_MAX_RULES
)

// Algorithm identifies how a bucket picks an item (CRUSH_BUCKET_* in crush.h).
type Algorithm uint8

// The algorithms, with the numbers that binary maps use for them.
const (
	Uniform Algorithm = iota + 1
	List
	Tree
	Straw
	Straw2
)

// algorithmNames lists the names in order of algorithm number, starting at 1.
var algorithmNames = [...]string{"uniform", "list", "tree", "straw", "straw2"}

func (a Algorithm) String() string {
	if a < Uniform || a > Straw2 {
		return "unknown"
	}
	return algorithmNames[a-1]
}

func parseAlgorithm(name string) (Algorithm, bool) {
	i := slices.Index(algorithmNames[:], name)
	return Algorithm(i + 1), i >= 0
}

// Tunables change how rules search. The zero value is not one of Ceph's profiles: see Legacy.
type Tunables struct {
	ChooseLocalTries         uint32
	ChooseLocalFallbackTries uint32
	ChooseTotalTries         uint32
	ChooseleafDescendOnce    uint32
	ChooseleafVaryR          uint8
	ChooseleafStable         uint8
	StrawCalcVersion         uint8
	AllowedBucketAlgs        uint32 // one bit for each algorithm number; Ceph only enforces it when a bucket is created
	// MSRDescents is how many times an MSR rule descends from its root to fill empty positions. MSRCollisionTries is how many times it
	// draws in one descent to find an item that no other position uses. Ceph 19 introduced both.
	MSRDescents, MSRCollisionTries uint32
}

// Legacy returns the default tunables of a map (argonaut; set_legacy_crush_map in builder.c). A text map starts from them.
func Legacy() Tunables {
	return Tunables{
		ChooseLocalTries: 2, ChooseLocalFallbackTries: 5, ChooseTotalTries: 19,
		AllowedBucketAlgs: 1<<Uniform | 1<<List | 1<<Straw,
		MSRDescents:       defaultMSRTries, MSRCollisionTries: defaultMSRTries,
	}
}

// defaultMSRTries is the value of both MSR tunables in maps that do not set them (set_default_msr_tunables in CrushWrapper.h).
const defaultMSRTries = 100

// Device is an OSD that the map names.
type Device struct {
	ID    ItemID
	Name  string
	Class string // "" for none
}

// Type is a level of the hierarchy. Type 0 is the OSD level.
type Type struct {
	ID   int
	Name string
}

// Bucket is an inner node of the hierarchy.
type Bucket struct {
	ID        ItemID
	Name      string
	Type      int
	Algorithm Algorithm
	Hash      uint8 // always 0, rjenkins1
	Items     []ItemID
	Weights   []Weight // same length as Items
	Weight    Weight   // the bucket's total weight, as stored in the map
	// Shadows are the copies of this bucket that contain only one device class.
	Shadows []Shadow
	// ShadowOf is set only in a shadow bucket, and is the ID of the original bucket. Class is the shadow bucket's device class.
	ShadowOf ItemID
	Class    string

	// derived holds the values that the algorithm needs in addition to the weights: the sums of a list, the nodes of a tree, or the straws
	// of a straw bucket. A binary map contains them.
	derived []uint32
}

// Shadow names a bucket's copy for one device class.
type Shadow struct {
	Class string
	ID    ItemID
}

// ChooseArg overrides the weights and ids of one straw2 bucket. It has one set of weights for each position of the result, and the last set
// also applies to all later positions.
type ChooseArg struct {
	Bucket    ItemID
	WeightSet [][]Weight
	IDs       []ItemID
}

// ChooseArgs is a named set of overrides. Index is a pool's id, or DefaultChooseArgs.
type ChooseArgs struct {
	Index int64
	Args  []ChooseArg
}

// DefaultChooseArgs is the index of the set that is used for pools without their own set (CrushWrapper::DEFAULT_CHOOSE_ARGS). `ceph osd
// crush weight-set` and the balancer's crush-compat mode write to this set.
const DefaultChooseArgs int64 = -1

// Map is a CRUSH map. Entries of Buckets and Rules are nil for unused IDs.
type Map struct {
	Tunables   Tunables
	Devices    []Device  // sorted by ID
	Types      []Type    // sorted by ID
	Classes    []string  // by class id; "" where an id is not in use
	Buckets    []*Bucket // Buckets[i] has the id -1-i
	Rules      []*Rule   // by id
	ChooseArgs []ChooseArgs

	maxDevices    int  // as stored in a binary map; may exceed the highest OSD in use
	explicitSizes bool // the text or JSON specified the rules' sizes; see hasSizes
	msr           bool // the parsed map included the MSR tunables; see hasMSRTunables
	// trailingData holds any bytes at the end of a binary map that this package does not understand, such as future tunables. They are
	// written back unchanged.
	trailingData []byte
}

// Bucket returns the bucket with that id, or nil.
func (m *Map) Bucket(id ItemID) *Bucket {
	if i := -1 - int(id); i >= 0 && i < len(m.Buckets) {
		return m.Buckets[i]
	}
	return nil
}

// MaxDevices returns one more than the largest OSD ID that the map contains or names.
func (m *Map) MaxDevices() int {
	most := m.maxDevices
	for _, d := range m.Devices {
		most = max(most, int(d.ID)+1)
	}
	for _, b := range m.Buckets {
		if b == nil {
			continue
		}
		for _, item := range b.Items {
			most = max(most, int(item)+1)
		}
	}
	return most
}

// InTree returns a slice of length MaxDevices, indexed by OSD ID. An entry is true if some bucket contains that OSD.
func (m *Map) InTree() []bool {
	in := make([]bool, m.MaxDevices())
	for _, b := range m.Buckets {
		if b == nil {
			continue
		}
		for _, item := range b.Items {
			if item >= 0 {
				in[item] = true
			}
		}
	}
	return in
}

// addBucket stores a bucket at the index that corresponds to its ID.
func (m *Map) addBucket(b *Bucket) error {
	i := -1 - int(b.ID)
	if i < 0 || i >= maxBuckets {
		return fault.New(fault.Invalid, "bucket %s has id %d: bucket ids must be from -1 to %d", b.Name, b.ID, -maxBuckets)
	}
	for len(m.Buckets) <= i {
		m.Buckets = append(m.Buckets, nil)
	}
	if m.Buckets[i] != nil {
		return fault.New(fault.Invalid, "buckets %s and %s have the same id, %d", m.Buckets[i].Name, b.Name, b.ID)
	}
	m.Buckets[i] = b
	return nil
}

// addClass gives the class a number, if it has none.
func (m *Map) addClass(name string) {
	if !slices.Contains(m.Classes, name) {
		m.Classes = append(m.Classes, name)
	}
}

// Package layout decides how disks of mixed sizes are divided into slices and combined into md arrays, what capacity results, and in which
// order such a pool grows. It is pure computation on sizes.
//
// Invariant: a slice has one member on each of its disks and never shrinks. A layout therefore depends on its history, and data is never
// moved to make room.
//
// It must not import anything that accesses a machine. The executor carries out its plans.
package layout

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// DefaultReserve is the space left unallocated on each disk. It covers the partition table at both ends (Edge) and md's metadata in each
// slice (Head). It also includes a margin, because disks of the same nominal size differ by a few MB.
const DefaultReserve = storage.GiB

// Metadata overhead on a disk, in bytes.
const (
	Edge = storage.MiB      // a partition table at each end, rounded up to the alignment
	Head = 16 * storage.MiB // md's metadata at the start of each slice
)

// alignment is the unit to which slice boundaries are rounded, if the policy keeps a reserve.
const alignment = storage.MiB

// Limits of the planner.
const (
	MaxDisks = 64
	maxSize  = 1 << 50 // the maximum size of a disk, in bytes
)

// Level is the RAID level of a slice.
type Level string

// The RAID levels. A single-disk slice is an md RAID1 with one member, so that it can grow.
const (
	Single Level = "single"
	RAID1  Level = "raid1"
	RAID5  Level = "raid5"
	RAID6  Level = "raid6"
)

// Survives returns how many members an array of n members can lose without data loss.
func (l Level) Survives(n int) int {
	switch l {
	case RAID1:
		return n - 1
	case RAID5:
		return 1
	case RAID6:
		return 2
	default:
		return 0
	}
}

// dataMembers returns the number of data members in an array of n.
func (l Level) dataMembers(n int) int {
	switch l {
	case RAID5:
		return n - 1
	case RAID6:
		return n - 2
	default:
		return 1
	}
}

// hasWriteHole reports whether a power cut during a write can leave inconsistent parity. If a disk then fails before the next resync, even
// previously written data is corrupted (md(4), "write hole").
func (l Level) hasWriteHole() bool { return l == RAID5 || l == RAID6 }

// Policy holds the requirements for a layout.
type Policy struct {
	// Tolerance is how many disks may be lost, 1 or 2.
	Tolerance int `json:"tolerance"`
	// ThreeWayMirror allows a three-way mirror for a slice that must survive two failures. Without it, the space stays free until a fourth
	// disk is large enough.
	ThreeWayMirror bool `json:"three_way_mirror,omitempty"`
	// Reserve is the space left unallocated on each disk.
	Reserve storage.Bytes `json:"reserve_bytes"`
	// Bays is the number of drive bays; 0 means unlimited. Without a free bay, a disk must be removed before it is replaced.
	Bays int `json:"bays,omitempty"`
	// AllowDegraded allows removing a disk first, although the pool then survives fewer failures.
	AllowDegraded bool `json:"allow_degraded,omitempty"`
}

// Disk is a disk, partition or virtual disk.
type Disk struct {
	ID   string        `json:"id"`
	Size storage.Bytes `json:"size_bytes"`
	// Zeroed is true if the whole disk reads as zeros, so arrays on it need no initial sync.
	Zeroed bool `json:"zeroed,omitempty"`
}

// Slice is an md array of equally sized parts of several disks.
type Slice struct {
	Size    storage.Bytes `json:"size_bytes"` // the size of each member
	Level   Level         `json:"level"`
	Members []string      `json:"members"` // disks, in the order in which they joined
}

// Capacity returns the usable size of the slice's array.
func (s Slice) Capacity() storage.Bytes {
	return s.Size * storage.Bytes(s.Level.dataMembers(len(s.Members)))
}

// Survives returns how many of its disks the slice can lose.
func (s Slice) Survives() int { return s.Level.Survives(len(s.Members)) }

// Layout describes a pool. Its slices are ordered from the bottom up, and each is a physical volume in the same volume group.
type Layout struct {
	Policy Policy  `json:"policy"`
	Disks  []Disk  `json:"disks"`
	Slices []Slice `json:"slices"`
}

// Capacity returns the usable size of the pool.
func (l Layout) Capacity() storage.Bytes {
	var sum storage.Bytes
	for _, s := range l.Slices {
		sum += s.Capacity()
	}
	return sum
}

// Unprotected returns the capacity that a single disk failure can destroy.
func (l Layout) Unprotected() storage.Bytes {
	var sum storage.Bytes
	for _, s := range l.Slices {
		if s.Survives() == 0 {
			sum += s.Capacity()
		}
	}
	return sum
}

// Raw returns the sum of the disks' sizes, in bytes.
func (l Layout) Raw() storage.Bytes {
	var sum storage.Bytes
	for _, d := range l.Disks {
		sum += d.Size
	}
	return sum
}

// used returns the total size and the number of the slices on a disk.
func (l Layout) used(id string) (sum storage.Bytes, count int) {
	for _, s := range l.Slices {
		if slices.Contains(s.Members, id) {
			sum, count = sum+s.Size, count+1
		}
	}
	return sum, count
}

// usableSpace returns the space of a disk that is available to slices. A disk that replaced a slightly larger one uses part of its reserve.
func (l Layout) usableSpace(d Disk) storage.Bytes {
	used, _ := l.used(d.ID)
	return max(used, l.Policy.usable(d.Size))
}

// Free returns the unallocated space of a disk, without the reserve.
func (l Layout) Free(d Disk) storage.Bytes {
	used, _ := l.used(d.ID)
	return l.usableSpace(d) - used
}

// Least returns the minimum size of a replacement for a disk, which must hold the disk's slices and their metadata. The replacement does
// not need the rest of the reserve, whose purpose is to absorb differences between disks of the same nominal size.
func (l Layout) Least(id string) storage.Bytes {
	used, count := l.used(id)
	return used + min(l.Policy.Reserve, 2*Edge+Head*storage.Bytes(count))
}

// Unused returns the total free space of all disks.
func (l Layout) Unused() storage.Bytes {
	var sum storage.Bytes
	for _, d := range l.Disks {
		sum += l.Free(d)
	}
	return sum
}

// Survives returns how many disks the pool can lose without data loss. The weakest slice determines it.
func (l Layout) Survives() int {
	least := l.Policy.Tolerance
	for _, s := range l.Slices {
		least = min(least, s.Survives())
	}
	if len(l.Slices) == 0 {
		return 0
	}
	return least
}

// SurvivesDegraded is Survives for slices that lack these numbers of members.
func (l Layout) SurvivesDegraded(missing []int) int {
	least := l.Survives()
	for i, n := range missing[:min(len(missing), len(l.Slices))] {
		least = min(least, max(0, l.Slices[i].Survives()-n))
	}
	return least
}

// usable returns the space available to slices on a disk of the given size.
func (p Policy) usable(size storage.Bytes) storage.Bytes {
	size = max(0, size-p.Reserve)
	if p.Reserve > 0 {
		size -= size % alignment
	}
	return size
}

// level returns the RAID level for a new slice of n members. ok is false if the space must stay free.
func (p Policy) level(n int) (level Level, ok bool) {
	switch {
	case p.Tolerance == 1 && n == 2:
		return RAID1, true
	case p.Tolerance == 1 && n > 2:
		return RAID5, true
	case p.Tolerance == 2 && n == 3 && p.ThreeWayMirror:
		return RAID1, true
	case p.Tolerance == 2 && n > 3:
		return RAID6, true
	default:
		return "", false
	}
}

// minDisks returns the minimum number of disks that satisfies the policy.
func (p Policy) minDisks() int {
	switch {
	case p.Tolerance == 1:
		return 2
	case p.ThreeWayMirror:
		return 3
	default:
		return 4
	}
}

func (p Policy) check() error {
	switch {
	case p.Tolerance != 1 && p.Tolerance != 2:
		return fault.New(fault.Invalid, "the number of disk failures to tolerate must be 1 or 2, not %d", p.Tolerance)
	case p.ThreeWayMirror && p.Tolerance == 1:
		return fault.New(fault.Invalid, "three-way mirrors require tolerance 2: tolerance 1 needs only two copies")
	case p.Reserve < 0:
		return fault.New(fault.Invalid, "reserve %d is negative", p.Reserve)
	case p.Bays < 0:
		return fault.New(fault.Invalid, "the number of drive bays must be positive, or 0 for unlimited, not %d", p.Bays)
	}
	return nil
}

func (p Policy) checkDisks(disks []Disk) error {
	if len(disks) == 0 {
		return fault.New(fault.Invalid, "a layout needs at least one disk")
	}
	if len(disks) > MaxDisks {
		return fault.New(fault.Range, "too many disks (%d): a pool can have at most %d", len(disks), MaxDisks)
	}
	if p.Bays > 0 && len(disks) > p.Bays {
		return fault.New(fault.Range, "%d disks do not fit into %d drive bays", len(disks), p.Bays)
	}
	seen := map[string]bool{}
	for _, d := range disks {
		switch {
		case d.ID == "":
			return fault.New(fault.Invalid, "a disk has no id")
		case seen[d.ID]:
			return fault.New(fault.Invalid, "disk %s is listed twice", d.ID)
		case d.Size <= 0 || d.Size > maxSize:
			return fault.New(fault.Range, "disk %s: size of %d bytes is out of range: it must be from 1 byte to 1 PiB", d.ID, d.Size)
		case p.usable(d.Size) <= 0:
			return fault.New(fault.Range, "disk %s: its size of %s leaves no usable space after the reserve of %s",
				d.ID, d.Size.Decimal(), p.Reserve)
		}
		seen[d.ID] = true
	}
	return nil
}

// Fresh lays out empty disks. A single disk becomes an unprotected pool. With more disks, but fewer than the policy needs, the layout has
// no slices and a capacity of 0.
func Fresh(disks []Disk, p Policy) (Layout, error) {
	if err := p.check(); err != nil {
		return Layout{}, err
	}
	if err := p.checkDisks(disks); err != nil {
		return Layout{}, err
	}
	l := Layout{Policy: p, Disks: slices.Clone(disks), Slices: []Slice{}}
	if len(disks) == 1 {
		l.Slices = append(l.Slices, Slice{Size: p.usable(disks[0].Size), Level: Single, Members: []string{disks[0].ID}})
		return l, nil
	}
	l.Slices = append(l.Slices, l.cutSlices(false)...)
	return l, nil
}

// isInLowerSlices reports whether the disk is a member of all slices below slice i.
func (l Layout) isInLowerSlices(d Disk, i int) bool {
	for _, below := range l.Slices[:i] {
		if !slices.Contains(below.Members, d.ID) {
			return false
		}
	}
	return true
}

// freeSpace returns the disk's space for new slices. If stacked is true, the result is 0 unless the disk is a member of all existing
// slices.
func (l Layout) freeSpace(d Disk, stacked bool) storage.Bytes {
	if stacked && !l.isInLowerSlices(d, len(l.Slices)) {
		return 0
	}
	return l.Free(d)
}

// cutSlices divides the free space into slices. Each slice covers the difference between one disk size and the next larger size, and spans
// all disks that are large enough.
func (l Layout) cutSlices(stacked bool) []Slice {
	var heights []storage.Bytes
	for _, d := range l.Disks {
		if free := l.freeSpace(d, stacked); free > 0 {
			heights = append(heights, free)
		}
	}
	slices.Sort(heights)
	var created []Slice
	var bottom storage.Bytes
	for _, top := range slices.Compact(heights) {
		var members []string
		for _, d := range l.Disks {
			if l.freeSpace(d, stacked) >= top {
				members = append(members, d.ID)
			}
		}
		level, ok := l.Policy.level(len(members))
		if !ok {
			break // higher slices would have even fewer members
		}
		created = append(created, Slice{Size: top - bottom, Level: level, Members: members})
		bottom = top
	}
	return created
}

// disk finds a disk by its id.
func (l Layout) disk(id string) (Disk, error) {
	for _, d := range l.Disks {
		if d.ID == id {
			return d, nil
		}
	}
	return Disk{}, fault.New(fault.NotFound, "disk %s is not in the pool", id)
}

// clone copies the parts that a step modifies.
func (l Layout) clone() Layout {
	l.Disks, l.Slices = slices.Clone(l.Disks), slices.Clone(l.Slices)
	for i := range l.Slices {
		l.Slices[i].Members = slices.Clone(l.Slices[i].Members)
	}
	return l
}

// ExplainShortfall explains to a user why the pool does not meet the policy; "" if it does.
func (l Layout) ExplainShortfall() string {
	switch {
	case l.Shortfall() == "":
		return ""
	case len(l.Disks) < l.Policy.minDisks():
		return fmt.Sprintf("surviving the loss of %s needs at least %s, but the layout has %d",
			plural.Count(l.Policy.Tolerance, "disk"), plural.Count(l.Policy.minDisks(), "disk"), len(l.Disks))
	default:
		return fmt.Sprintf("the weakest slice (RAID array) survives the loss of %s instead of the requested %d",
			plural.Count(l.Survives(), "disk"), l.Policy.Tolerance)
	}
}

// Shortfall returns the reason why the pool does not meet the policy; "" if it does. The text must not change, because it is part of the
// notes of plans, which are hashed. Messages use ExplainShortfall.
func (l Layout) Shortfall() string {
	switch {
	case l.Survives() >= l.Policy.Tolerance:
		return ""
	case len(l.Disks) < l.Policy.minDisks():
		return fmt.Sprintf("%d disks: to survive the loss of %d it takes %d", len(l.Disks), l.Policy.Tolerance, l.Policy.minDisks())
	default:
		return fmt.Sprintf("a slice survives the loss of %d disks, not of %d", l.Survives(), l.Policy.Tolerance)
	}
}

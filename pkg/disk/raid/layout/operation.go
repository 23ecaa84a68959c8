package layout

import (
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Kinds of operations.
const (
	OpReplace = "replace" // a member is copied to another disk while in use (mdadm --replace --with)
	OpRecover = "recover" // a new member is rebuilt from the others
	OpReshape = "reshape" // members are added, and data and parity are redistributed online
	OpCreate  = "create"  // a new array with its initial sync
	OpWiden   = "widen"   // the slice of a single-disk pool grows to the whole disk (mdadm --grow --size=max)
	OpExtend  = "extend"  // the volume group, the logical volume and its contents are extended
)

// Operation is an md or LVM operation on one slice. It needs at most one pass.
type Operation struct {
	Kind    string        `json:"kind"`
	Slice   int           `json:"slice,omitempty"` // counted from 1, from the bottom
	From    Level         `json:"from,omitempty"`
	To      Level         `json:"to,omitempty"`
	Members int           `json:"members,omitempty"` // the number of members after the operation
	Sync    storage.Bytes `json:"sync_bytes"`        // the array's component size for each pass
	Passes  int           `json:"passes"`
	Skipped bool          `json:"sync_skipped,omitempty"` // the disks are known to be zeroed
	// Joins lists the disks that join the array, in order. Leaves names the disk that is being replaced.
	Joins  []string `json:"joins,omitempty"`
	Leaves string   `json:"leaves,omitempty"`
	IsLost bool     `json:"lost,omitempty"` // the member that leaves is already missing
	// Survives counts how many disks the slice can lose during the operation without losing existing data.
	Survives  int  `json:"redundancy"`
	WriteHole bool `json:"write_hole,omitempty"`
}

// String describes the operation in one line.
func (o Operation) String() string {
	switch o.Kind {
	case OpWiden:
		return fmt.Sprintf("widen slice %d to the end of the disk; no sync, there is one member", o.Slice)
	case OpExtend:
		return "extend volume group, logical volume and file system or OSD"
	case OpCreate:
		if o.Skipped {
			return fmt.Sprintf("create slice %d: %s of %d; no sync, the disks are zeroed", o.Slice, o.To, o.Members)
		}
		return fmt.Sprintf("create slice %d: %s of %d, first sync of %s", o.Slice, o.To, o.Members, o.Sync.Decimal())
	case OpReshape:
		return fmt.Sprintf("reshape slice %d: %s to %s of %d, %s", o.Slice, o.From, o.To, o.Members, o.Sync.Decimal())
	case OpReplace:
		if o.IsLost {
			return fmt.Sprintf("rebuild the missing member of slice %d (%s of %d), %s", o.Slice, o.To, o.Members, o.Sync.Decimal())
		}
		return fmt.Sprintf("replace a member of slice %d (%s of %d) while it serves, %s", o.Slice, o.To, o.Members, o.Sync.Decimal())
	default:
		return fmt.Sprintf("recover slice %d: %s of %d, %s", o.Slice, o.To, o.Members, o.Sync.Decimal())
	}
}

// join returns the operations that add members to a slice, or none if it cannot grow.
//
// md reshapes a two-way mirror to a RAID5 of any width in one pass, and likewise widens RAID5 and RAID6 (measured on Linux 6.1, mdadm 4.2).
// Only a mirror with exactly two members can become a RAID5 (mdadm's Grow.c, analyse_change). A three-way mirror therefore stays as it is,
// because dropping a copy first would lower its redundancy.
func (p Policy) join(s Slice, more int) []Operation {
	n := len(s.Members) + more
	reshape := Operation{
		Kind: OpReshape, From: s.Level, To: s.Level, Members: n, Sync: s.Size, Passes: 1, Survives: s.Survives(), WriteHole: true,
	}
	switch {
	case s.Level == RAID5 || s.Level == RAID6:
		return []Operation{reshape}
	case s.Level == RAID1 && p.Tolerance == 1:
		reshape.To = RAID5
		return []Operation{reshape}
	case s.Level == Single:
		return p.protect(s, n)
	default:
		return nil
	}
}

// protect grows a single-disk slice to n members. It adds a second copy first, to get redundancy as early as possible. RAID6 needs one more
// pass, via a three-member RAID5. (On Linux 6.1 with mdadm 4.2, converting from two members fails with "could not set level to raid6".
// Going from three members to four or five takes one reshape, without a backup file.)
func (p Policy) protect(s Slice, n int) []Operation {
	level, ok := p.level(n)
	if !ok {
		return nil
	}
	mirror := Operation{Kind: OpRecover, From: Single, To: RAID1, Members: n, Sync: s.Size, Passes: 1}
	if level == RAID1 {
		return []Operation{mirror}
	}
	mirror.Members = 2
	reshape := Operation{Kind: OpReshape, From: RAID1, To: RAID5, Members: n, Sync: s.Size, Passes: 1, Survives: 1, WriteHole: true}
	if level == RAID5 {
		return []Operation{mirror, reshape}
	}
	last := reshape
	reshape.Members, last.From, last.To = 3, RAID5, RAID6
	return []Operation{mirror, reshape, last}
}

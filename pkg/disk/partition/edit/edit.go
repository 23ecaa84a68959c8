// Package edit reads whole partition tables, makes partitions larger and records that they have moved: GPT, and MBR with its logical
// partitions. It writes to a device or to an overlay of an image.
//
// Invariant: an edit changes only fields of the partition table, at the locations that the table itself specifies. An edit is checked
// before the first write and verified after the last.
package edit

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition"
)

// ErrPastTheEnd is wrapped by the error for a partition that does not fit on its disk.
var ErrPastTheEnd = errors.New("the disk is truncated")

// Kind is a partition table format.
type Kind string

// Kinds of tables.
const (
	GPT Kind = "gpt"
	MBR Kind = "mbr"
)

// Partition is one entry of a partition table. Start and Size are in bytes.
type Partition struct {
	Number   int    `json:"number"` // as in Linux: logical partitions start at 5
	Start    int64  `json:"start_bytes"`
	Size     int64  `json:"size_bytes"`
	Type     string `json:"type"` // GPT: a UUID; MBR: two hexadecimal digits
	Name     string `json:"name,omitempty"`
	UUID     string `json:"uuid,omitempty"`
	Boot     bool   `json:"boot,omitempty"`
	Extended bool   `json:"extended,omitempty"` // contains the logical partitions
	Logical  bool   `json:"logical,omitempty"`

	// firstByte is the first byte that belongs to the partition. For a logical partition, that is the start of its boot record, which may
	// be well before Start.
	firstByte int64
}

// first returns the first byte that no other partition may use.
func (p Partition) first() int64 {
	if p.Logical {
		return min(p.firstByte, p.Start)
	}
	return p.Start
}

// End returns the offset of the first byte after the partition.
func (p Partition) End() int64 { return p.Start + p.Size }

// Table is a disk's partition table. Partitions are sorted by their offset on the disk.
type Table struct {
	Kind       Kind        `json:"kind"`
	SectorSize int64       `json:"sector_size_bytes"`
	DiskSize   int64       `json:"disk_size_bytes"`
	Usable     int64       `json:"usable_end_bytes"` // no partition may extend beyond this offset
	Partitions []Partition `json:"-"`
	// Trouble lists the table's faults that the next write repairs, such as a backup that is not at the end of the disk.
	Trouble []string `json:"trouble,omitempty"`

	backup int64 // the bytes that a GPT's backup needs at the end of the disk
}

// MinSize returns the size in bytes of the smallest disk that holds the table and all its partitions.
func (t *Table) MinSize() int64 {
	end := int64(2 * alignment)
	for _, p := range t.Partitions {
		end = max(end, p.End()+t.backup)
	}
	return end
}

// alignment is the unit to which the start and end of partitions are rounded, in bytes.
const alignment = 1 << 20

// Read reads the partition table of a disk of size bytes. It returns fault.NotFound if there is no table, and fault.Invalid if the table is
// damaged. As in Linux, a GPT counts only if sector 0 has a protective entry; otherwise it is a leftover from an earlier use of the disk.
func Read(disk io.ReaderAt, size int64) (*Table, error) {
	sector := make([]byte, mbrSize)
	if size < 2*alignment {
		return nil, fault.New(fault.NotFound, "the disk is too small for partitions (%d bytes)", size)
	}
	if _, err := disk.ReadAt(sector, 0); err != nil {
		return nil, fmt.Errorf("read sector 0: %w", err)
	}
	switch {
	case hasMBR(sector) && isProtective(sector):
		return readGPT(disk, size)
	case !hasMBR(sector) || !hasBootFlags(sector):
		return nil, fault.New(fault.NotFound, "the disk has no partition table")
	}
	return readMBR(disk, size, sector)
}

// Find returns the partition with the given number. Number 0 selects the last partition on the disk that is not an extended partition.
func (t *Table) Find(number int) (Partition, error) {
	for _, p := range slices.Backward(t.Partitions) {
		if number == p.Number || number == 0 && !p.Extended {
			return p, nil
		}
	}
	if number == 0 {
		return Partition{}, fault.New(fault.NotFound, "the table has no partitions")
	}
	return Partition{}, fault.New(fault.NotFound, "there is no partition %d", number)
}

// maxEnd returns the byte offset up to which a partition can grow: the start of the next partition, or the end of the disk.
func (t *Table) maxEnd(p Partition) (int64, error) {
	end := t.Usable
	for _, other := range t.Partitions {
		if other.Number == p.Number || other.Extended && p.Logical {
			continue
		}
		if other.Start < p.End() && other.End() > p.End() {
			return 0, fault.New(fault.Invalid, "partition %d overlaps partition %d: repair the table first", p.Number, other.Number)
		}
		if other.Start >= p.End() {
			end = min(end, other.first())
		}
	}
	end = end / alignment * alignment
	if end <= p.End() {
		for _, other := range t.Partitions {
			if other.Start >= p.End() && other.first()-p.End() < alignment {
				return 0, fault.New(fault.Precondition, "partition %d has no free space to grow into: partition %d follows it directly",
					p.Number, other.Number)
			}
		}
		return p.End(), nil
	}
	return end, nil
}

// Device is the disk or image that has the table.
type Device interface {
	io.ReaderAt
	io.WriterAt
}

// Mend rewrites both copies of a GPT, on a disk of size bytes, if one copy is damaged or the backup is not at the end. Call it before
// enlarging the disk, because the only good copy may be the backup at the current end.
func Mend(disk Device, size int64) error {
	t, err := Read(disk, size)
	if err != nil || t.Kind != GPT || len(t.Trouble) == 0 {
		return err
	}
	return t.resize(disk, Partition{}, 0)
}

// MendPrimary restores a damaged primary GPT from the backup at the end of the disk, whose size is given in bytes. If the primary GPT is
// intact, it changes nothing. Call it before enlarging the disk. Grow repairs all other faults.
func MendPrimary(disk Device, size int64) error {
	t, err := Read(disk, size)
	if err != nil || t.Kind != GPT {
		return err
	}
	if g, err := findGPT(disk, size); err != nil || g.primary.State == partition.Intact {
		return err
	}
	return t.resize(disk, Partition{}, 0)
}

// resize writes the table so that partition p ends at the byte offset end. It then reads the table back and verifies that nothing else has
// changed.
func (t *Table) resize(disk Device, p Partition, end int64) error {
	ch, stage := &change{disk: disk}, growMBR
	if t.Kind == GPT {
		stage = growGPT
	}
	if err := stage(ch, t, p, end); err != nil {
		return err
	}
	want := slices.Clone(t.Partitions)
	for i, other := range want {
		if other.Number == p.Number || other.Extended && p.Logical && other.Start <= p.Start && other.End() >= p.End() {
			want[i].Size = max(other.Size, end-other.Start)
		}
	}
	return t.commit(ch, want)
}

// commit applies a change, and verifies that the table then has the wanted partitions.
func (t *Table) commit(ch *change, want []Partition) error {
	if err := ch.apply(t.DiskSize, want); err != nil {
		return err
	}
	after, err := Read(ch.disk, t.DiskSize)
	if err == nil && (!slices.Equal(after.Partitions, want) || len(after.Trouble) > 0) {
		return fault.New(fault.Aborted, "the partition table differs from what was written: read %+v (problems: %q), expected %+v",
			after.Partitions, after.Trouble, want)
	}
	return err
}

// Grow makes the partition with the given number as large as possible on a disk of size bytes, and returns the new table. An MBR's extended
// partition grows with its last logical partition. Grow writes nothing if nothing changes.
func Grow(disk Device, size int64, number int) (*Table, error) {
	t, err := Read(disk, size)
	if err != nil {
		return nil, err
	}
	p, err := t.Find(number)
	if err != nil {
		return nil, err
	}
	if p.Extended {
		return nil, fault.New(fault.Invalid, "partition %d is the extended partition: specify one of its logical partitions to grow both",
			p.Number)
	}
	end, err := t.maxEnd(p)
	if err != nil {
		return nil, err
	}
	if err := t.resize(disk, p, end); err != nil {
		return nil, err
	}
	return Read(disk, size)
}

func sortByOffset(list []Partition) {
	slices.SortStableFunc(list, func(a, b Partition) int { return int(max(-1, min(1, a.Start-b.Start))) })
}

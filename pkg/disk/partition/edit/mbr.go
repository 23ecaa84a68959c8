package edit

import (
	"fmt"
	"io"
	"math"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// An MBR has four entries. One of them may be an extended partition (a container), which starts with a boot record that has two entries.
// The first describes a logical partition, relative to the record. The second points to the next record, relative to the container's start.
const (
	mbrSize      = 512
	atEntries    = 446
	entrySize    = 16
	atBoot       = 0
	atStartCHS   = 1
	atType       = 4
	atEndCHS     = 5
	atStart      = 8
	atSectors    = 12
	atMark       = 510
	typeGPT      = 0xee
	maxLogical   = 128 // a longer chain is damaged
	firstLogical = 5
)

func hasMBR(sector []byte) bool { return sector[atMark] == 0x55 && sector[atMark+1] == 0xaa }

// hasBootFlags reports whether all entries start with a valid boot flag. The boot sectors of FAT and NTFS have the MBR signature too, but
// contain code where the entries would be. Linux tells them apart in the same way (block/partitions/msdos.c).
func hasBootFlags(sector []byte) bool {
	for n := range 4 {
		if slotAt(sector, n).boot&0x7f != 0 {
			return false
		}
	}
	return true
}

// isProtective reports whether the MBR has a protective entry for a GPT.
func isProtective(sector []byte) bool {
	for n := range 4 {
		if sector[atEntries+n*entrySize+atType] == typeGPT {
			return true
		}
	}
	return false
}

// isExtendedType reports whether a type is that of an extended partition: DOS, LBA or Linux.
func isExtendedType(kind byte) bool { return kind == 0x05 || kind == 0x0f || kind == 0x85 }

// slot is an entry of a record, in sectors.
type slot struct {
	kind, boot     byte
	start, sectors int64
}

func slotAt(sector []byte, n int) slot {
	e := sector[atEntries+n*entrySize:]
	return slot{e[atType], e[atBoot], int64(le.Uint32(e[atStart:])), int64(le.Uint32(e[atSectors:]))}
}

func (s slot) partition(number int, base, unit int64) Partition {
	return Partition{
		Number: number, Start: (base + s.start) * unit, Size: s.sectors * unit, Type: fmt.Sprintf("%02x", s.kind),
		Boot: s.boot == 0x80, Extended: isExtendedType(s.kind),
	}
}

// readMBR reads the table in sector and its logical partitions.
func readMBR(disk io.ReaderAt, size int64, sector []byte) (*Table, error) {
	unit, err := mbrSectorSize(disk, size, sector)
	if err != nil {
		return nil, err
	}
	t := &Table{Kind: MBR, SectorSize: unit, DiskSize: size, Usable: min(size/unit, math.MaxUint32) * unit}
	for n := range 4 {
		s := slotAt(sector, n)
		if s.kind == 0 || s.sectors == 0 {
			continue
		}
		p := s.partition(n+1, 0, unit)
		if p.End() > size {
			return nil, fault.New(fault.Invalid, "entry %d of the partition table ends at byte %d, but the disk has only %d bytes: "+
				"%w, or has a different sector size", n+1, p.End(), size, ErrPastTheEnd)
		}
		t.Partitions = append(t.Partitions, p)
		if p.Extended {
			logical, err := readLogical(disk, s, unit)
			if err != nil {
				return nil, err
			}
			t.Partitions = append(t.Partitions, logical...)
		}
	}
	sortByOffset(t.Partitions)
	return t, nil
}

// readLogical follows the chain of records in a container.
func readLogical(disk io.ReaderAt, in slot, unit int64) (list []Partition, err error) {
	for at := in.start; ; {
		record, err := readRecord(disk, at, unit)
		if err != nil {
			return nil, err
		}
		if s := slotAt(record, 0); s.kind != 0 && s.sectors > 0 {
			p := s.partition(firstLogical+len(list), at, unit)
			p.Logical, p.firstByte = true, at*unit
			if p.End() > (in.start+in.sectors)*unit {
				return nil, fault.New(fault.Invalid, "logical partition %d (extended boot record at sector %d) extends beyond the extended partition",
					p.Number, at)
			}
			list = append(list, p)
		}
		next := slotAt(record, 1)
		if next.kind == 0 || next.sectors == 0 {
			return list, nil
		}
		if next.start == 0 || next.start >= in.sectors || len(list) > maxLogical || in.start+next.start <= at {
			return nil, fault.New(fault.Invalid,
				"the extended boot record at sector %d points to sector %d, which is before the record or outside the extended partition",
				at, in.start+next.start)
		}
		at = in.start + next.start
	}
}

func readRecord(disk io.ReaderAt, at, unit int64) ([]byte, error) {
	record := make([]byte, mbrSize)
	if _, err := disk.ReadAt(record, at*unit); err != nil {
		return nil, fmt.Errorf("read the extended boot record at sector %d: %w", at, err)
	}
	if !hasMBR(record) {
		return nil, fault.New(fault.Invalid, "sector %d should be an extended boot record, but does not end with the signature 55 aa", at)
	}
	return record, nil
}

// growMBR stages the writes that make a partition end at the byte offset end. For a logical partition, the container grows too.
func growMBR(ch *change, t *Table, p Partition, end int64) error {
	if end == p.End() {
		return nil
	}
	if p.Logical {
		return growLogical(ch, t, p, end)
	}
	ch.setSectors(0, p.Number-1, (end-p.Start)/t.SectorSize)
	return nil
}

// growLogical grows the container first, then the link to the partition's record, then the partition. After an interruption, each of them
// therefore still fits inside its parent.
func growLogical(ch *change, t *Table, p Partition, end int64) error {
	for _, outer := range t.Partitions {
		if !outer.Extended || outer.Start > p.Start || outer.End() < p.End() {
			continue
		}
		if end > outer.End() {
			ch.setSectors(0, outer.Number-1, (end-outer.Start)/t.SectorSize)
		}
		return growInChain(ch, outer.Start/t.SectorSize, t.SectorSize, p, end)
	}
	return fault.New(fault.Invalid, "partition %d is not inside an extended partition", p.Number)
}

func growInChain(ch *change, first, unit int64, p Partition, end int64) error {
	for at, before := first, int64(-1); ; {
		record, err := readRecord(ch.disk, at, unit)
		if err != nil {
			return err
		}
		if s := slotAt(record, 0); (at+s.start)*unit == p.Start && s.sectors > 0 {
			if before >= 0 {
				ch.setSectors(before*unit, 1, end/unit-at)
			}
			ch.setSectors(at*unit, 0, (end-p.Start)/unit)
			return nil
		}
		before, at = at, first+slotAt(record, 1).start
		if at <= before {
			return fault.New(fault.Invalid, "the chain of logical partitions ends before partition %d", p.Number)
		}
	}
}

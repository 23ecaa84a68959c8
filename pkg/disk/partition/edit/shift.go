package edit

import (
	"io"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Shift describes moving all partitions that follow one partition to the end of the disk. They move as one range, together with the gaps
// and the extended boot records between them. All fields are in bytes.
type Shift struct {
	From, Length int64 // the range before the move; Length is 0 if no partition follows
	By           int64 // a multiple of 1 MiB, so that the alignment is preserved; 0 if there is no free space at the end
}

// Includes reports whether the partition, at its place before the move, is in the range.
func (s Shift) Includes(p Partition) bool { return s.Length > 0 && p.Start >= s.From }

// PlanShift returns the move that gives the free space at the end of the disk to the partition p.
func (t *Table) PlanShift(disk io.ReaderAt, p Partition) (Shift, error) {
	from, end := int64(math.MaxInt64), int64(0)
	for _, other := range t.Partitions {
		switch {
		case other.Number == p.Number || other.End() <= p.End() || other.Extended && p.Logical && other.Start <= p.Start:
		case other.first() < p.End():
			return Shift{}, fault.New(fault.Invalid, "partition %d overlaps partition %d or its boot record: repair the table first",
				p.Number, other.Number)
		case other.Extended && slices.ContainsFunc(t.Partitions, other.contains): // the free space at its end need not move
			from = min(from, other.Start)
		default:
			from, end = min(from, other.first()), max(end, other.End())
		}
	}
	if end == 0 {
		return Shift{}, nil
	}
	s := Shift{From: from, Length: end - from, By: max(0, t.Usable-end) / alignment * alignment}
	if s.By == 0 {
		return s, nil
	}
	return s, t.checkRecords(disk, p, s)
}

// contains reports whether a logical partition is inside the extended partition p.
func (p Partition) contains(logical Partition) bool {
	return logical.Logical && logical.Start >= p.Start && logical.End() <= p.End()
}

// checkRecords refuses a chain of extended boot records in which a record would be left behind or overwritten. No common tool writes such
// a chain.
func (t *Table) checkRecords(disk io.ReaderAt, p Partition, s Shift) error {
	for _, outer := range t.Partitions {
		if !outer.Extended {
			continue
		}
		next := func(link slot) int64 { return outer.Start + link.start*t.SectorSize }
		err := eachRecord(disk, outer.Start, t.SectorSize, next, func(at int64, record []byte) error {
			own := slotAt(record, 0)
			unused := own.kind == 0 || own.sectors == 0
			if at < p.Start || at >= s.From && at < s.From+s.Length && (!unused || s.Includes(outer)) {
				return nil
			}
			return fault.New(fault.Unsupported, "the extended boot record at sector %d is unused or out of order, so the partitions cannot move: "+
				"first rewrite the table with `sfdisk --dump` and `sfdisk`", at/t.SectorSize)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// eachRecord visits a chain of extended boot records, starting at the byte offset first. The next function returns the offset of the
// record to which a record links.
func eachRecord(disk io.ReaderAt, first, unit int64, next func(link slot) int64, visit func(at int64, record []byte) error) error {
	for at := first; ; {
		record, err := readRecord(disk, at/unit, unit)
		if err != nil {
			return err
		}
		link := slotAt(record, 1)
		if err := visit(at, record); err != nil || link.kind == 0 || link.sectors == 0 {
			return err
		}
		if next(link) <= at {
			return fault.New(fault.Invalid, "the extended boot record at sector %d points backwards", at/unit)
		}
		at = next(link)
	}
}

// RecordShift writes the partitions' new offsets to the table. The receiver is the table from before the move. The partitions' data must
// already have been moved on the disk.
func (t *Table) RecordShift(disk Device, s Shift) error {
	want := slices.Clone(t.Partitions)
	for i, p := range t.Partitions {
		end := p.End()
		if s.Includes(p) || p.Extended && end > s.From {
			end = min(end+s.By, t.Usable) // only an extended partition can reach the limit
		}
		if s.Includes(p) {
			want[i].Start += s.By
			if p.Logical {
				want[i].firstByte += s.By
			}
		}
		want[i].Size = end - want[i].Start
	}
	ch, stage := &change{disk: disk}, shiftMBR
	if t.Kind == GPT {
		stage = shiftGPT
	}
	if err := stage(ch, t, s, want); err != nil {
		return err
	}
	return t.commit(ch, want)
}

func shiftMBR(ch *change, t *Table, s Shift, want []Partition) error {
	for i, p := range t.Partitions {
		if p.Logical { // its start is relative to its record, which has moved with it
			continue
		}
		if want[i].Size != p.Size {
			ch.setSectors(0, p.Number-1, want[i].Size/t.SectorSize)
		}
		if s.Includes(p) {
			ch.setStart(0, p.Number-1, want[i].Start/t.SectorSize)
		} else if p.Extended {
			if err := shiftLinks(ch, p.Start, t.SectorSize, s); err != nil {
				return err
			}
		}
	}
	return nil
}

// shiftLinks updates the links to the records that have moved within the extended partition at the byte offset first.
func shiftLinks(ch *change, first, unit int64, s Shift) error {
	target := func(link slot) int64 {
		at := first + link.start*unit
		if at >= s.From {
			at += s.By
		}
		return at
	}
	return eachRecord(ch.disk, first, unit, target, func(at int64, record []byte) error {
		if link := slotAt(record, 1); link.kind != 0 && link.sectors > 0 && target(link) >= s.From {
			ch.setStart(at, 1, (target(link)-first)/unit)
		}
		return nil
	})
}

func shiftGPT(ch *change, t *Table, s Shift, want []Partition) error {
	g, err := stageGPT(ch, t, want)
	if err != nil {
		return err
	}
	if err := shiftHybridMBR(ch, t, s); err != nil {
		return err
	}
	return updateProtectiveMBR(ch, g, Partition{}, 0)
}

// shiftHybridMBR updates the entries that a hybrid MBR has for the moved partitions.
func shiftHybridMBR(ch *change, t *Table, s Shift) error {
	record, err := readBytes(ch.disk, 0, mbrSize)
	if err != nil {
		return err
	}
	for n := range 4 {
		entry := slotAt(record, n)
		p := entry.partition(n+1, 0, t.SectorSize)
		switch {
		case entry.kind == 0 || entry.kind == typeGPT || p.End() <= s.From:
		case !s.Includes(p) || p.End() > s.From+s.Length || (p.End()+s.By)/t.SectorSize > math.MaxUint32:
			return fault.New(fault.Unsupported,
				"entry %d of the hybrid MBR cannot be updated for the moved partitions: first remove that entry with `gdisk`", n+1)
		default:
			ch.setStart(0, n, (p.Start+s.By)/t.SectorSize)
		}
	}
	return nil
}

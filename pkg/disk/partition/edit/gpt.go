package edit

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition"
)

var le = binary.LittleEndian

func readBytes(disk io.ReaderAt, at, length int64) ([]byte, error) {
	data := make([]byte, length)
	if n, err := disk.ReadAt(data, at); n < len(data) {
		return nil, fmt.Errorf("read %d bytes at byte %d: %w", length, at, err)
	}
	return data, nil
}

// gptCopies are both copies of a GPT. The backup is the one in the disk's last sector.
type gptCopies struct {
	primary, backup partition.Copy
	sector, last    int64 // the sector size in bytes; the number of the last sector
}

// findGPT looks for a GPT, trying sector sizes of 512 and 4096 bytes. It returns fault.Invalid if no copy is intact.
func findGPT(disk io.ReaderAt, size int64) (g gptCopies, err error) {
	var byBackup gptCopies
	for _, sector := range []int64{smallSector, largeSector} {
		g = gptCopies{sector: sector, last: size/sector - 1}
		if g.primary, err = partition.ReadCopy(disk, size, sector, 1); err != nil {
			return g, err
		}
		if g.backup, err = partition.ReadCopy(disk, size, sector, g.last); err != nil || g.primary.State == partition.Intact {
			return g, err
		}
		if g.backup.State == partition.Intact {
			byBackup = g
		}
	}
	if byBackup.backup.State != partition.Intact {
		return g, fault.New(fault.Invalid, "sector 0 indicates a GPT, but both GPT copies are damaged: repair the table with `gdisk` first")
	}
	return byBackup, nil
}

// valid returns the primary copy if it is intact, and otherwise the backup.
func (g gptCopies) valid() partition.Copy {
	if g.primary.State == partition.Intact {
		return g.primary
	}
	return g.backup
}

func (g gptCopies) entrySectors() int64 {
	return (int64(len(g.valid().Entries)) + g.sector - 1) / g.sector
}

// backupInPlace reports whether the end of the disk has a backup that matches the valid copy.
func (g gptCopies) backupInPlace() bool {
	if g.backup.State != partition.Intact || g.primary.State == partition.Intact && g.primary.LBA(partition.AlternateLBA) != g.last {
		return false
	}
	return bytes.Equal(g.backup.Entries, g.valid().Entries) && g.backup.LBA(partition.EntriesLBA) > g.valid().LBA(partition.LastUsable)
}

// backupEntries returns the sector where the backup's entries are, or will be written.
func (g gptCopies) backupEntries() int64 {
	if g.backupInPlace() {
		return g.backup.LBA(partition.EntriesLBA)
	}
	return g.last - g.entrySectors()
}

// lastUsable returns the last sector that a partition may use once the backup is at the end of the disk.
func (g gptCopies) lastUsable() int64 {
	if g.backupInPlace() {
		return g.valid().LBA(partition.LastUsable)
	}
	return g.backupEntries() - 1
}

func readGPT(disk io.ReaderAt, size int64) (*Table, error) {
	g, err := findGPT(disk, size)
	if err != nil {
		return nil, err
	}
	t := &Table{Kind: GPT, SectorSize: g.sector, DiskSize: size, Usable: (g.lastUsable() + 1) * g.sector}
	t.backup = (g.entrySectors() + 1) * g.sector
	if g.primary.State != partition.Intact {
		t.Trouble = append(t.Trouble, "the primary GPT is damaged: using the backup GPT")
	} else if !g.backupInPlace() {
		t.Trouble = append(t.Trouble, "the backup GPT is not at the end of the disk, or is damaged")
	}
	entries, err := g.valid().Partitions()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.End < e.Start {
			continue
		}
		if e.End > uint64(g.last) {
			return nil, fault.New(fault.Invalid, "partition %d ends at sector %d, but the disk has only %d sectors: %w",
				e.Index, e.End, g.last+1, ErrPastTheEnd)
		}
		t.Partitions = append(t.Partitions, Partition{
			Number: e.Index, Start: int64(e.Start) * g.sector, Size: int64(e.End-e.Start+1) * g.sector,
			Type: string(e.Type), UUID: e.GUID, Name: e.Name,
		})
	}
	sortByOffset(t.Partitions)
	return t, nil
}

func isZero(data []byte) bool { return !slices.ContainsFunc(data, func(b byte) bool { return b != 0 }) }

// primaryEntries returns the sector where the primary GPT's entries belong. That is usually sector 2, but some boards load their firmware
// from the first sectors, so their entries start later. If the primary header is lost, primaryEntries therefore only accepts a location
// that is blank or already contains the entries.
func (g gptCopies) primaryEntries(disk io.ReaderAt) (int64, error) {
	if g.primary.Header != nil {
		return g.primary.LBA(partition.EntriesLBA), nil
	}
	entries := g.valid().Entries
	beforeData := g.valid().LBA(partition.FirstUsable) - g.entrySectors()
	if beforeData == 2 {
		return 2, nil // there is no other place
	}
	for _, fits := range []func([]byte) bool{func(found []byte) bool { return bytes.Equal(found, entries) }, isZero} {
		for _, lba := range []int64{2, beforeData} {
			if found, err := readBytes(disk, lba*g.sector, int64(len(entries))); err == nil && lba >= 2 && fits(found) {
				return lba, nil
			}
		}
	}
	return 0, fault.New(fault.Invalid, "the primary GPT is damaged, and the location of its entries is unknown: repair it with `gdisk` first")
}

// stage adds a copy to a change: the entries first, so that a header never describes entries that are not written yet.
func (g gptCopies) stage(ch *change, c partition.Copy, mine, other, entries int64) {
	c = c.With(map[partition.Field]int64{
		partition.MyLBA: mine, partition.AlternateLBA: other, partition.EntriesLBA: entries, partition.LastUsable: g.lastUsable(),
	})
	ch.write(entries*g.sector, c.Entries)
	ch.write(mine*g.sector, append(c.Header, make([]byte, int(g.sector)-len(c.Header))...))
}

// growGPT stages both copies of the GPT, with partition p ending at the byte offset end. The backup is placed at the end of the disk.
func growGPT(ch *change, t *Table, p Partition, end int64) error {
	if end == p.End() && len(t.Trouble) == 0 {
		return nil
	}
	var grown []Partition
	if end != p.End() {
		grown = []Partition{{Number: p.Number, Start: p.Start, Size: end - p.Start}}
	}
	g, err := stageGPT(ch, t, grown)
	if err != nil {
		return err
	}
	return updateProtectiveMBR(ch, g, p, end)
}

// stageGPT stages both copies of the GPT, in which these partitions have their new places and sizes.
func stageGPT(ch *change, t *Table, changed []Partition) (gptCopies, error) {
	g, err := findGPT(ch.disk, t.DiskSize)
	if err != nil {
		return g, err
	}
	entries, err := g.primaryEntries(ch.disk)
	if err != nil {
		return g, err
	}
	extents := map[int]partition.Extent{}
	for _, p := range changed {
		extents[p.Number] = partition.Extent{First: uint64(p.Start / g.sector), Last: uint64(p.End()/g.sector - 1)}
	}
	c, err := g.valid().WithExtents(extents)
	if err != nil {
		return g, err
	}
	g.stage(ch, c, g.last, 1, g.backupEntries())
	g.stage(ch, c, 1, g.last, entries)
	return g, nil
}

// updateProtectiveMBR updates sector 0. If the protective entry is the only entry, it is extended to cover the disk. In a hybrid MBR, the
// entry for the grown partition is extended instead.
func updateProtectiveMBR(ch *change, g gptCopies, p Partition, end int64) error {
	record, err := readBytes(ch.disk, 0, mbrSize)
	if err != nil {
		return err
	}
	used := 0
	for n := range 4 {
		if slotAt(record, n).kind != 0 {
			used++
		}
	}
	for n := range 4 {
		switch s := slotAt(record, n); {
		case s.kind == typeGPT && used == 1:
			ch.setSectors(0, n, min(g.last, math.MaxUint32))
		case s.kind != typeGPT && s.kind != 0 && end != p.End() && s.start*g.sector == p.Start && s.sectors*g.sector == p.Size:
			if end/g.sector > math.MaxUint32 {
				return fault.New(fault.Range, "partition %d is also in the hybrid MBR, which cannot represent its new size", p.Number)
			}
			ch.setSectors(0, n, (end-p.Start)/g.sector)
		}
	}
	return nil
}

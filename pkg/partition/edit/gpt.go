package edit

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"unicode/utf16"

	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// Offsets of the fields of a GPT's header and of an entry (UEFI 2.10, sections 5.3.2 and 5.3.3).
const (
	atHeaderSize   = 12
	atHeaderSum    = 16
	atMyLBA        = 24
	atAlternateLBA = 32
	atFirstUsable  = 40
	atLastUsable   = 48
	atEntriesLBA   = 72
	atCount        = 80
	atEntrySize    = 84
	atEntriesSum   = 88
	minHeaderSize  = 92

	atUUID       = 16
	atFirstLBA   = 32
	atLastLBA    = 40
	atName       = 56
	minEntrySize = 128
)

// maxTable is the maximum total size of a GPT's entries, in bytes.
const maxTable = 1 << 20

var le = binary.LittleEndian

// gptCopy is the primary or the backup GPT as it is stored. Edits change individual fields in place, so that all other bytes are preserved.
type gptCopy struct{ header, entries []byte }

// lba reads a header field that holds a sector number. Values too large for any disk are capped, so that multiplying them cannot overflow.
func (c *gptCopy) lba(field int) int64 { return int64(min(le.Uint64(c.header[field:]), 1<<50)) }

func (c *gptCopy) setLBA(field int, lba int64) { le.PutUint64(c.header[field:], uint64(lba)) }

func (c *gptCopy) entry(number int) []byte {
	size := int(le.Uint32(c.header[atEntrySize:]))
	return c.entries[(number-1)*size:][:size]
}

func (c *gptCopy) clone() *gptCopy { return &gptCopy{bytes.Clone(c.header), bytes.Clone(c.entries)} }

func headerSum(header []byte) uint32 {
	zeroed := bytes.Clone(header)
	clear(zeroed[atHeaderSum:][:4])
	return crc32.ChecksumIEEE(zeroed)
}

func readBytes(disk io.ReaderAt, at, length int64) ([]byte, error) {
	data := make([]byte, length)
	if n, err := disk.ReadAt(data, at); n < len(data) {
		return nil, fmt.Errorf("read %d bytes at byte %d: %w", length, at, err)
	}
	return data, nil
}

// readCopy reads the GPT copy whose header is in sector lba. The result is nil if the header is missing or damaged. If only the entries are
// damaged, the result has a header but no entries.
func readCopy(disk io.ReaderAt, size, sector, lba int64) (*gptCopy, error) {
	header, err := readBytes(disk, lba*sector, mbrSize)
	if err != nil {
		return nil, err
	}
	length := le.Uint32(header[atHeaderSize:])
	if !bytes.HasPrefix(header, []byte("EFI PART")) || length < minHeaderSize || length > mbrSize {
		return nil, nil
	}
	c := &gptCopy{header: header[:length]}
	if headerSum(c.header) != le.Uint32(header[atHeaderSum:]) || c.lba(atMyLBA) != lba {
		return nil, nil
	}
	count, each := uint64(le.Uint32(header[atCount:])), uint64(le.Uint32(header[atEntrySize:]))
	if count == 0 || each < minEntrySize || count*each > maxTable {
		return nil, fault.New(fault.Invalid,
			"the GPT at byte %d has %d entries of %d bytes: an entry must be at least %d bytes, and the table at most %d bytes",
			lba*sector, count, each, minEntrySize, maxTable)
	}
	at, total := c.lba(atEntriesLBA)*sector, int64(count*each)
	if at < 2*sector || at+total > size {
		return nil, nil
	}
	entries, err := readBytes(disk, at, total)
	if err == nil && crc32.ChecksumIEEE(entries) == le.Uint32(header[atEntriesSum:]) {
		c.entries = entries
	}
	return c, err
}

func (c *gptCopy) intact() bool { return c != nil && c.entries != nil }

// gptCopies are both copies of a GPT. The backup is the one in the disk's last sector.
type gptCopies struct {
	primary, backup *gptCopy
	sector, last    int64 // the sector size in bytes; the number of the last sector
}

// findGPT looks for a GPT, trying sector sizes of 512 and 4096 bytes. It returns fault.Invalid if no copy is intact.
func findGPT(disk io.ReaderAt, size int64) (g gptCopies, err error) {
	var byBackup gptCopies
	for _, sector := range []int64{smallSector, largeSector} {
		g = gptCopies{sector: sector, last: size/sector - 1}
		if g.primary, err = readCopy(disk, size, sector, 1); err != nil {
			return g, err
		}
		if g.backup, err = readCopy(disk, size, sector, g.last); err != nil || g.primary.intact() {
			return g, err
		}
		if g.backup.intact() {
			byBackup = g
		}
	}
	if byBackup.backup == nil {
		return g, fault.New(fault.Invalid, "sector 0 indicates a GPT, but both GPT copies are damaged: repair the table with `gdisk` first")
	}
	return byBackup, nil
}

// valid returns the primary copy if it is intact, and otherwise the backup.
func (g gptCopies) valid() *gptCopy {
	if g.primary.intact() {
		return g.primary
	}
	return g.backup
}

func (g gptCopies) entrySectors() int64 {
	return (int64(len(g.valid().entries)) + g.sector - 1) / g.sector
}

// backupInPlace reports whether the end of the disk has a backup that matches the valid copy.
func (g gptCopies) backupInPlace() bool {
	if !g.backup.intact() || g.primary.intact() && g.primary.lba(atAlternateLBA) != g.last {
		return false
	}
	return bytes.Equal(g.backup.entries, g.valid().entries) && g.backup.lba(atEntriesLBA) > g.valid().lba(atLastUsable)
}

// backupEntries returns the sector where the backup's entries are, or will be written.
func (g gptCopies) backupEntries() int64 {
	if g.backupInPlace() {
		return g.backup.lba(atEntriesLBA)
	}
	return g.last - g.entrySectors()
}

// lastUsable returns the last sector that a partition may use once the backup is at the end of the disk.
func (g gptCopies) lastUsable() int64 {
	if g.backupInPlace() {
		return g.valid().lba(atLastUsable)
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
	if !g.primary.intact() {
		t.Trouble = append(t.Trouble, "the primary GPT is damaged: using the backup GPT")
	} else if !g.backupInPlace() {
		t.Trouble = append(t.Trouble, "the backup GPT is not at the end of the disk, or is damaged")
	}
	c := g.valid()
	for number := 1; number <= int(le.Uint32(c.header[atCount:])); number++ {
		e := c.entry(number)
		first, last := le.Uint64(e[atFirstLBA:]), le.Uint64(e[atLastLBA:])
		if isZero(e[:atUUID]) || last < first {
			continue
		}
		if last > uint64(g.last) {
			return nil, fault.New(fault.Invalid, "partition %d ends at sector %d, but the disk has only %d sectors: %w",
				number, last, g.last+1, ErrPastTheEnd)
		}
		t.Partitions = append(t.Partitions, Partition{
			Number: number, Start: int64(first) * g.sector, Size: int64(last-first+1) * g.sector,
			Type: formatGUID(e), UUID: formatGUID(e[atUUID:]), Name: decodeName(e[atName:minEntrySize]),
		})
	}
	sortByOffset(t.Partitions)
	return t, nil
}

func isZero(data []byte) bool { return !slices.ContainsFunc(data, func(b byte) bool { return b != 0 }) }

// formatGUID prints a GUID, whose first three fields are little endian.
func formatGUID(b []byte) string {
	return fmt.Sprintf("%08X-%04X-%04X-%X-%X", le.Uint32(b), le.Uint16(b[4:]), le.Uint16(b[6:]), b[8:10], b[10:16])
}

// decodeName decodes UTF-16 up to the first zero.
func decodeName(b []byte) string {
	var units []uint16
	for ; len(b) >= 2 && le.Uint16(b) != 0; b = b[2:] {
		units = append(units, le.Uint16(b))
	}
	return string(utf16.Decode(units))
}

// primaryEntries returns the sector where the primary GPT's entries belong. That is usually sector 2, but some boards load their firmware
// from the first sectors, so their entries start later. If the primary header is lost, primaryEntries therefore only accepts a location
// that is blank or already contains the entries.
func (g gptCopies) primaryEntries(disk io.ReaderAt) (int64, error) {
	if g.primary != nil {
		return g.primary.lba(atEntriesLBA), nil
	}
	entries := g.valid().entries
	beforeData := g.valid().lba(atFirstUsable) - g.entrySectors()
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
func (g gptCopies) stage(ch *change, c *gptCopy, mine, other, entries int64) {
	c.setLBA(atMyLBA, mine)
	c.setLBA(atAlternateLBA, other)
	c.setLBA(atEntriesLBA, entries)
	le.PutUint32(c.header[atEntriesSum:], crc32.ChecksumIEEE(c.entries))
	le.PutUint32(c.header[atHeaderSum:], headerSum(c.header))
	ch.write(entries*g.sector, bytes.Clone(c.entries))
	ch.write(mine*g.sector, append(bytes.Clone(c.header), make([]byte, int(g.sector)-len(c.header))...))
}

// growGPT stages both copies of the GPT, with partition p ending at the byte offset end. The backup is placed at the end of the disk.
func growGPT(ch *change, t *Table, p Partition, end int64) error {
	if end == p.End() && len(t.Trouble) == 0 {
		return nil
	}
	g, err := stageGPT(ch, t, func(c *gptCopy) {
		if end != p.End() {
			le.PutUint64(c.entry(p.Number)[atLastLBA:], uint64(end/t.SectorSize-1))
		}
	})
	if err != nil {
		return err
	}
	return updateProtectiveMBR(ch, g, p, end)
}

// stageGPT stages both copies of the GPT, with the entries that the edit function has changed.
func stageGPT(ch *change, t *Table, edit func(*gptCopy)) (gptCopies, error) {
	g, err := findGPT(ch.disk, t.DiskSize)
	if err != nil {
		return g, err
	}
	entries, err := g.primaryEntries(ch.disk)
	if err != nil {
		return g, err
	}
	c := g.valid().clone()
	c.setLBA(atLastUsable, g.lastUsable())
	edit(c)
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

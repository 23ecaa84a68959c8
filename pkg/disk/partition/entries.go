package partition

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/diskfs/go-diskfs/backend"
	"github.com/diskfs/go-diskfs/partition/gpt"
)

// go-diskfs reads and writes a GPT's partitions. It gets a disk in memory that has only one copy, in the usual place and with the usual
// sizes. On the real disk it would write the entries to sector 2, where some boards have their boot loader, and would misplace the backup
// of a table whose entries do not fill their last sector, such as that of ZFS.

const usualEntries = 2 * sectorSmall

// scratchDisk is that disk. The library calls only ReadAt and WriteAt of an intact table.
type scratchDisk struct {
	backend.WritableFile

	data []byte
}

func (d scratchDisk) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(d.data).ReadAt(p, at)
}

func (d scratchDisk) WriteAt(p []byte, at int64) (int, error) { return copy(d.data[at:], p), nil }

func (c Copy) entryWidth() int { return int(le.Uint32(c.Header[atEntrySize:])) }

func (c Copy) open() (*gpt.Table, scratchDisk, error) {
	usual := Copy{Header: bytes.Clone(c.Header[:headerSize])}
	for entry := range slices.Chunk(c.Entries, c.entryWidth()) {
		usual.Entries = append(usual.Entries, entry[:entrySize]...)
	}
	copy(usual.Header, "EFI PART\x00\x00\x01\x00\x5c\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00") // revision 1.0, 92 bytes
	le.PutUint32(usual.Header[atEntrySize:], entrySize)
	last := int64(2*len(usual.Entries)/sectorSmall + 4)
	usual = usual.With(map[Field]int64{MyLBA: 1, AlternateLBA: last, EntriesLBA: usualEntries / sectorSmall})
	disk := scratchDisk{data: make([]byte, (last+2)*sectorSmall)}
	copy(disk.data[sectorSmall:], usual.Header)
	copy(disk.data[usualEntries:], usual.Entries)
	table, err := gpt.Read(disk, sectorSmall, sectorSmall)
	if err != nil {
		return nil, disk, fmt.Errorf("read the GPT: %w", err)
	}
	return table, disk, nil
}

// Partitions returns the entries in use of an intact copy. Their Start and End are in the disk's sectors; their Size has no meaning.
func (c Copy) Partitions() ([]*gpt.Partition, error) {
	table, _, err := c.open()
	if err != nil {
		return nil, err
	}
	return table.Partitions, nil
}

// Extent is the first and the last sector of a partition.
type Extent struct{ First, Last uint64 }

// WithExtents returns an intact copy in which some partitions, given by their numbers, have other extents. All other entries keep their
// bytes. The result needs With for its checksums.
func (c Copy) WithExtents(extents map[int]Extent) (Copy, error) {
	table, disk, err := c.open()
	if err != nil {
		return c, err
	}
	table.Partitions = slices.DeleteFunc(table.Partitions, func(p *gpt.Partition) bool {
		extent, isGiven := extents[p.Index]
		return !isGiven || extent == Extent{p.Start, p.End}
	})
	for _, p := range table.Partitions {
		p.Start, p.End, p.Size = extents[p.Index].First, extents[p.Index].Last, 0
	}
	if err := table.Write(disk, int64(len(disk.data))); err != nil {
		return c, fmt.Errorf("encode the GPT: %w", err)
	}
	c.Entries = bytes.Clone(c.Entries)
	for _, p := range table.Partitions {
		copy(c.Entries[(p.Index-1)*c.entryWidth():], disk.data[usualEntries+(p.Index-1)*entrySize:][:entrySize])
	}
	return c, nil
}

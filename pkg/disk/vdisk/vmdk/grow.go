package vmdk

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Grow enlarges a monolithicSparse disk to size bytes, in place. The length argument is the file's length in bytes. After an interruption
// the disk is valid and has either the old or the new size. The larger directories and their new tables take 4 KiB per 32 MiB, and are
// holes until used.
//
// The new metadata and descriptor are appended to the file, and one write of the header sector switches to them. The descriptor is then
// copied back to its usual place, because some readers only look there.
func Grow(file content.Editable, length, size int64) error {
	g, err := newGrowth(file, length)
	if err != nil {
		return err
	}
	switch {
	case size%SectorSize != 0:
		return fault.New(fault.Invalid, "%d bytes is not a multiple of the sector size %d", size, SectorSize)
	case size < g.s.capacity:
		return fault.New(fault.Range, "the disk has %d bytes and cannot shrink to %d", g.s.capacity, size)
	}
	away, err := g.isDescriptorMoved()
	if err != nil || size == g.s.capacity && !away {
		return err
	}
	if err := g.check(); err != nil {
		return err
	}
	if away {
		if err := g.restoreDescriptor(); err != nil || size == g.s.capacity {
			return err
		}
		if g, err = newGrowth(file, g.end); err != nil {
			return err
		}
	}
	return g.run(size)
}

// descriptorHome is the descriptor's usual sector.
const descriptorHome = 1

// isDescriptorMoved reports whether an interrupted Grow left the descriptor at the end of the file, with the old one still in its usual
// place.
func (g *growth) isDescriptorMoved() (bool, error) {
	if g.h.Descriptor <= descriptorHome {
		return false, nil
	}
	old := make([]byte, SectorSize)
	if _, err := g.file.ReadAt(old, descriptorHome*SectorSize); err != nil {
		return false, fmt.Errorf("read the sector after the header: %w", err)
	}
	return IsDescriptor(old), nil
}

// restoreDescriptor moves the descriptor back to its usual place.
func (g *growth) restoreDescriptor() error {
	text := make([]byte, g.h.DescriptorSize*SectorSize)
	copy(text, g.d.Resized(g.s.capacity))
	to := *g.h
	copied := to.Descriptor
	if err := g.bringHome(&to, descriptorHome, text); err != nil {
		return err
	}
	if (copied+g.h.DescriptorSize)*SectorSize != g.end {
		return nil
	}
	g.end = copied * SectorSize
	return g.truncate(copied)
}

type growth struct {
	file content.Editable
	d    *Disk
	s    *sparse
	h    *header
	end  int64 // the end of the written data, in bytes
}

type unclosed struct{ io.ReaderAt }

func (unclosed) Close() error { return nil }

func newGrowth(file content.Editable, length int64) (*growth, error) {
	d, err := openHosted(unclosed{file}, length)
	if err != nil {
		return nil, err
	}
	h, err := hostedHeader(file, length)
	if err != nil {
		return nil, err
	}
	return &growth{file: file, d: d, s: d.extents[0].Disk.(*sparse), h: h, end: length}, nil
}

func (g *growth) check() error {
	if g.s.deflated || g.h.Flags&flagMarkers != 0 {
		return fault.New(fault.Unsupported, "a %s disk is write-once and cannot be grown in place: use `holdfast image convert` with --size",
			g.d.CreateType)
	}
	if g.d.HasParent() {
		return fault.New(fault.Unsupported,
			"a snapshot cannot grow in place: convert it to a standalone disk with `holdfast image convert` and --size")
	}
	if err := g.checkLastTable(); err != nil {
		return err
	}
	if err := g.checkNoOverlap(); err != nil {
		return err
	}
	if found := g.d.Check(1); len(found) > 0 {
		return fault.New(fault.Precondition, "the disk is damaged, and growing it might make that worse: %s", found[0])
	}
	return nil
}

// checkLastTable returns an error if the last table has grains past the end of the disk, because growing the disk would make them visible.
func (g *growth) checkLastTable() error {
	entries := int64(g.h.Entries)
	grains := (g.s.capacity + g.s.grain - 1) / g.s.grain
	last := len(g.s.directory) - 1
	if grains%entries == 0 || g.s.directory[last] == 0 {
		return nil
	}
	table, err := g.s.tables.at(g.s.directory[last])
	if err != nil {
		return err
	}
	for n := grains % entries; n < entries; n++ {
		if table[n] != 0 {
			return fault.New(fault.Precondition, "the VMDK grain table entry at byte %d refers to a grain beyond the end of the disk",
				int64(g.s.directory[last])*SectorSize+4*n)
		}
	}
	return nil
}

// checkNoOverlap rejects a disk whose directories or tables overlap the descriptor.
func (g *growth) checkNoOverlap() error {
	tables := (int64(g.h.Entries)*4 + SectorSize - 1) / SectorSize
	directory := (int64(len(g.s.directory))*4 + SectorSize - 1) / SectorSize
	hits := func(sector, length int64) error {
		for _, at := range []int64{descriptorHome, g.h.Descriptor} {
			if sector != 0 && sector < at+g.h.DescriptorSize && sector+length > at {
				return fault.New(fault.Precondition, "the VMDK descriptor, at byte %d, and the metadata at byte %d overlap",
					at*SectorSize, sector*SectorSize)
			}
		}
		return nil
	}
	if err := hits(int64(g.h.Directory), directory); err != nil {
		return err
	}
	if g.s.redundant != nil {
		if err := hits(int64(g.h.Redundant), directory); err != nil {
			return err
		}
	}
	for _, list := range [][]uint32{g.s.directory, g.s.redundant} {
		for _, sector := range list {
			if err := hits(int64(sector), tables); err != nil {
				return err
			}
		}
	}
	return nil
}

func (g *growth) run(size int64) error {
	if err := g.clearTail(); err != nil {
		return err
	}
	to := *g.h
	to.Capacity = size / SectorSize
	if to.tables()*4 > maxDirectory {
		return fault.New(fault.Range, "a disk of %d bytes needs a grain directory of more than %d bytes", size, maxDirectory)
	}
	if err := g.directories(&to); err != nil {
		return err
	}
	text := g.d.Resized(size)
	if int64(len(text)) > g.h.DescriptorSize*SectorSize {
		return fault.New(fault.Unsupported, "the VMDK descriptor has no space left to record the larger size")
	}
	padded := make([]byte, g.h.DescriptorSize*SectorSize)
	copy(padded, text)
	descriptor, err := g.append(padded)
	if err != nil {
		return err
	}
	to.Descriptor = descriptor
	if err := g.sync(); err != nil {
		return err
	}
	if err := g.switchTo(&to); err != nil {
		return err
	}
	return g.moveDescriptorBack(&to, padded)
}

// clearTail zeroes the part of the last grain that is past the end of the old disk, and moves g.end past that grain.
func (g *growth) clearTail() error {
	inside := g.s.capacity % g.s.grain
	g.end = (g.end + g.s.grain - 1) / g.s.grain * g.s.grain
	if inside == 0 {
		return nil
	}
	number := g.s.capacity / g.s.grain
	sector := g.s.directory[number/int64(g.h.Entries)]
	if sector == 0 {
		return nil
	}
	table, err := g.s.tables.at(sector)
	if err != nil {
		return err
	}
	entry := table[number%int64(g.h.Entries)]
	if g.s.kindOf(entry) == content.Data {
		at := int64(entry) * SectorSize
		g.end = max(g.end, at+g.s.grain)
		if _, err := g.file.WriteAt(make([]byte, g.s.grain-inside), at+inside); err != nil {
			return fmt.Errorf("clear the end of the last grain: %w", err)
		}
	}
	return nil
}

// directories appends the larger directories and the new tables, and sets their positions in the header `to`.
func (g *growth) directories(to *header) error {
	var err error
	if to.Directory, err = g.directory(g.s.directory, to.tables()); err != nil {
		return err
	}
	if g.s.redundant != nil {
		to.Redundant, err = g.directory(g.s.redundant, to.tables())
	}
	return err
}

func (g *growth) directory(old []uint32, count int64) (uint64, error) {
	size := int64(g.h.Entries) * 4
	tables := g.end
	added := count - int64(len(old))
	g.end += (added*size + SectorSize - 1) / SectorSize * SectorSize
	if g.end/SectorSize > 1<<32-1 {
		return 0, fault.New(fault.Range, "the file would exceed 2 TiB")
	}
	if err := g.file.Truncate(g.end); err != nil {
		return 0, fmt.Errorf("extend the file to %d bytes: %w", g.end, err)
	}
	b := make([]byte, (4*count+SectorSize-1)/SectorSize*SectorSize)
	for n := range count {
		entry := uint32((tables + (n-int64(len(old)))*size) / SectorSize)
		if n < int64(len(old)) {
			entry = old[n]
		}
		binary.LittleEndian.PutUint32(b[4*n:], entry)
	}
	at, err := g.append(b)
	return uint64(at), err
}

// append appends whole sectors and returns the first one's number.
func (g *growth) append(p []byte) (int64, error) {
	at := g.end
	if _, err := g.file.WriteAt(p, at); err != nil {
		return 0, fmt.Errorf("write %d bytes at byte %d: %w", len(p), at, err)
	}
	g.end += int64(len(p))
	return at / SectorSize, nil
}

func (g *growth) sync() error {
	if err := g.file.Sync(); err != nil {
		return fmt.Errorf("sync the disk: %w", err)
	}
	return nil
}

func (g *growth) switchTo(h *header) error {
	if _, err := g.file.WriteAt(h.sector(), 0); err != nil {
		return fmt.Errorf("write the header: %w", err)
	}
	return g.sync()
}

// moveDescriptorBack writes the descriptor to its usual place, and truncates the file to remove the temporary copy.
func (g *growth) moveDescriptorBack(to *header, text []byte) error {
	copied := to.Descriptor
	if err := g.bringHome(to, g.h.Descriptor, text); err != nil {
		return err
	}
	return g.truncate(copied)
}

func (g *growth) bringHome(to *header, sector int64, text []byte) error {
	to.Descriptor = sector
	if _, err := g.file.WriteAt(text, sector*SectorSize); err != nil {
		return fmt.Errorf("write the descriptor: %w", err)
	}
	if err := g.sync(); err != nil {
		return err
	}
	return g.switchTo(to)
}

func (g *growth) truncate(sector int64) error {
	if err := g.file.Truncate(sector * SectorSize); err != nil {
		return fmt.Errorf("truncate the file to remove the copy of the descriptor: %w", err)
	}
	return g.sync()
}

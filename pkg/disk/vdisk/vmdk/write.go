package vmdk

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

const (
	grainSectors = 128                       // grains of 64 KiB, as in VMware's own files
	grainBytes   = grainSectors * SectorSize //
	// descriptorSectors is the space that VMware reserves for the descriptor, in sectors.
	descriptorSectors = 20
	tableSectors      = tableEntries * 4 / SectorSize
	// maxSparse is the largest file, 2 TiB, because grain offsets are 32-bit sector numbers.
	maxSparse = (1<<32 - 1) * SectorSize
)

// table is the grain table that is being filled. Disks are written sequentially.
type table struct {
	number  int64 // -1: none
	entries [tableEntries]uint32
	used    bool
}

func (t *table) bytes() []byte {
	b := make([]byte, 4*tableEntries)
	for n, entry := range t.entries {
		binary.LittleEndian.PutUint32(b[4*n:], entry)
	}
	return b
}

// Sparse writes a monolithicSparse disk. As in VMware's files, two copies of the tables and the directory precede the grains.
type Sparse struct {
	out         io.WriterAt
	h           *header
	first, copy int64 // the starting sectors of the tables and of their copies
	next        int64 // the sector where the next grain goes
	table       table
}

// NewSparse starts a disk of size bytes in a new, empty file. name is the final file name.
func NewSparse(out io.WriterAt, size int64, name string, cid uint32) (*Sparse, error) {
	h := freshHeader(1, flagRedundant, size/SectorSize)
	count := h.tables()
	directory := (4*count + SectorSize - 1) / SectorSize
	w := &Sparse{out: out, h: h, table: table{number: -1}}
	h.Redundant = 1 + descriptorSectors
	w.copy = int64(h.Redundant) + directory
	h.Directory = uint64(w.copy + count*tableSectors)
	w.first = int64(h.Directory) + directory
	h.Overhead = (w.first + count*tableSectors + grainSectors - 1) / grainSectors * grainSectors
	w.next = h.Overhead
	if (w.next+grainSectors)*SectorSize > maxSparse {
		return nil, fault.New(fault.Range, "a VMDK of %d bytes is too large: its metadata would exceed the 2 TiB file size limit", size)
	}
	text := describe("monolithicSparse", "SPARSE", name, size, cid)
	if len(text) > descriptorSectors*SectorSize {
		return nil, fault.New(fault.Invalid, "the name %q is too long for the VMDK descriptor", name)
	}
	if _, err := out.WriteAt(text, SectorSize); err != nil {
		return nil, err
	}
	for _, d := range []struct{ at, tables int64 }{{int64(h.Redundant), w.copy}, {int64(h.Directory), w.first}} {
		if err := w.directory(d.at, d.tables, count); err != nil {
			return nil, err
		}
	}
	return w, nil
}

// directory writes a directory of consecutive tables.
func (w *Sparse) directory(at, tables, count int64) error {
	b := make([]byte, 4*count)
	for n := range count {
		binary.LittleEndian.PutUint32(b[4*n:], uint32(tables+n*tableSectors))
	}
	_, err := w.out.WriteAt(b, at*SectorSize)
	return err
}

// Pack implements the writer interface that conversions use. It keeps only the chunk's non-zero grains.
func (w *Sparse) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return content.Pack(chunk, grainBytes, pieces)
}

// Put implements the writer interface that conversions use.
func (w *Sparse) Put(off int64, pieces []content.Piece) error {
	for _, p := range pieces {
		first := (off + int64(p.At)) / grainBytes
		grains := int64(len(p.Data)+grainBytes-1) / grainBytes
		if (w.next+grains*grainSectors)*SectorSize > maxSparse {
			return fault.New(fault.Range, "the disk contains too much data for a sparse VMDK, which is limited to 2 TiB")
		}
		if err := p.Write(w.out, off, w.next*SectorSize); err != nil {
			return err
		}
		for n := first; n < first+grains; n++ {
			if err := w.switchTable(n / tableEntries); err != nil {
				return err
			}
			w.table.entries[n%tableEntries], w.table.used = uint32(w.next), true
			w.next += grainSectors
		}
	}
	return nil
}

// switchTable switches to another table, and writes the current one.
func (w *Sparse) switchTable(number int64) error {
	if w.table.number == number {
		return nil
	}
	if w.table.used {
		b := w.table.bytes()
		for _, tables := range []int64{w.first, w.copy} {
			if _, err := w.out.WriteAt(b, (tables+w.table.number*tableSectors)*SectorSize); err != nil {
				return fmt.Errorf("write grain table %d: %w", w.table.number, err)
			}
		}
	}
	w.table = table{number: number}
	return nil
}

// Finish writes the last table and then the header, and returns the final file length.
func (w *Sparse) Finish() (int64, error) {
	if err := w.switchTable(-1); err != nil {
		return 0, err
	}
	_, err := w.out.WriteAt(w.h.sector(), 0)
	return w.next * SectorSize, err
}

package vmdk

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// reserveStep is the number of bytes by which an Editor extends the file at a time.
const reserveStep = 32 << 20

// Editor reads and writes a monolithicSparse disk in place. New grains and tables come from an extension of the file that is already
// durable and reads as zeros, so their entries can be written in any order. After a crash, each sector written since the last Sync has its
// old or its new content, but the redundant tables may differ from the primary ones: see Mirror. Writes must not run concurrently with
// other calls.
type Editor struct {
	content.Disk
	g        *growth // g.end is the end of the used part of the file
	reserved bool    // the file has been extended
	renewed  bool    // the content ID has been changed
}

// Edit opens an image file of length bytes for writing. The caller closes the file.
func Edit(file content.Editable, length int64) (*Editor, error) {
	g, err := newGrowth(file, length)
	if err != nil {
		return nil, err
	}
	if g.s.deflated || g.h.Flags&flagMarkers != 0 || g.d.HasParent() {
		return nil, fault.New(fault.Unsupported, "a compressed disk or a snapshot cannot be changed in place: use `holdfast image convert`")
	}
	return &Editor{Disk: g.s, g: g}, g.checkNoOverlap()
}

// Check returns an error if the disk is damaged.
func (e *Editor) Check() error { return e.g.check() }

// WriteAt writes to the disk. The first write changes the content ID, as a hypervisor does.
func (e *Editor) WriteAt(p []byte, off int64) (int, error) {
	if off < 0 || off+int64(len(p)) > e.Size() {
		return 0, fault.New(fault.Range, "%d bytes at offset %d are outside the disk of %d bytes", len(p), off, e.Size())
	}
	if !e.renewed {
		if err := e.g.renewContentID(); err != nil {
			return 0, err
		}
		e.renewed = true
	}
	size, done := e.g.s.grain, 0
	for done < len(p) {
		number, inside := (off+int64(done))/size, (off+int64(done))%size
		part := p[done:min(int64(len(p)), int64(done)+size-inside)]
		sector, err := e.ensureGrain(number)
		if err != nil {
			return done, fmt.Errorf("allocate grain %d: %w", number, err)
		}
		if _, err := e.g.file.WriteAt(part, int64(sector)*SectorSize+inside); err != nil {
			return done, err
		}
		done += len(part)
	}
	return done, nil
}

// ensureGrain returns the sector of a grain in the file, and allocates the grain if it has none.
func (e *Editor) ensureGrain(number int64) (uint32, error) {
	s := e.g.s
	n, index := number/int64(e.g.h.Entries), number%int64(e.g.h.Entries)
	if err := e.ensureTable(s.directory, e.g.h.Directory, n); err != nil {
		return 0, err
	}
	table, err := s.tables.at(s.directory[n])
	if err != nil {
		return 0, err
	}
	if s.kindOf(table[index]) == content.Data {
		return table[index], nil
	}
	sector, err := e.allocate(s.grain)
	if err != nil {
		return 0, err
	}
	if s.redundant != nil {
		if err := e.ensureTable(s.redundant, e.g.h.Redundant, n); err != nil {
			return 0, err
		}
		if err := e.put(uint64(s.redundant[n]), index, sector); err != nil {
			return 0, err
		}
	}
	table[index] = sector // updates the reader's cache
	return sector, e.put(uint64(s.directory[n]), index, sector)
}

// ensureTable allocates table n of the directory that is stored at the given sector, unless the table exists.
func (e *Editor) ensureTable(directory []uint32, sector uint64, n int64) (err error) {
	if directory[n] != 0 {
		return nil
	}
	if directory[n], err = e.allocate(4 * int64(e.g.h.Entries)); err != nil {
		return err
	}
	return e.put(sector, n, directory[n])
}

// put writes entries, starting at index, to the table or directory at the given sector.
func (e *Editor) put(sector uint64, index int64, entries ...uint32) error {
	var b []byte
	for _, entry := range entries {
		b = binary.LittleEndian.AppendUint32(b, entry)
	}
	_, err := e.g.file.WriteAt(b, int64(sector)*SectorSize+4*index)
	return err
}

// allocate returns the first sector of length bytes of zeros at the end of the file.
func (e *Editor) allocate(length int64) (uint32, error) {
	s := e.g.s
	at := (e.g.end + s.grain - 1) / s.grain * s.grain
	if (at+length)/SectorSize > math.MaxUint32 {
		return 0, fault.New(fault.Range, "the file would exceed 2 TiB")
	}
	if at+length > s.length {
		if err := e.g.file.Truncate(at + reserveStep); err != nil {
			return 0, err
		}
		s.length, e.reserved = at+reserveStep, true
		if err := e.g.sync(); err != nil {
			return 0, err
		}
	}
	e.g.end = at + (length+SectorSize-1)/SectorSize*SectorSize
	return uint32(at / SectorSize), nil
}

// Sync makes all writes durable, and removes the unused extension of the file.
func (e *Editor) Sync() error {
	if e.reserved {
		if err := e.g.file.Truncate(e.g.end); err != nil {
			return err
		}
		e.g.s.length, e.reserved = e.g.end, false
	}
	return e.g.sync()
}

// Mirror makes the redundant tables equal to the primary ones. Call it only after an Editor has crashed, because in any other case the
// primary tables may be the damaged ones.
func (e *Editor) Mirror() error {
	for n := range e.g.s.redundant {
		if err := e.mirrorTable(int64(n)); err != nil {
			return fmt.Errorf("update redundant grain table %d: %w", n, err)
		}
	}
	return e.Sync()
}

func (e *Editor) mirrorTable(n int64) error {
	s := e.g.s
	if s.directory[n] == 0 {
		if s.redundant[n] == 0 {
			return nil
		}
		s.redundant[n] = 0
		return e.put(e.g.h.Redundant, n, 0)
	}
	if err := e.ensureTable(s.redundant, e.g.h.Redundant, n); err != nil {
		return err
	}
	primary, err := s.tables.at(s.directory[n])
	if err != nil {
		return err
	}
	other, err := readTable(e.g.file, int64(s.redundant[n])*SectorSize, len(primary), "a redundant grain table")
	if err != nil || slices.Equal(primary, other) {
		return err
	}
	return e.put(uint64(s.redundant[n]), 0, primary...)
}

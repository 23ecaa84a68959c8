package diskgrow

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/inspect"
)

// sectorSize is the number of bytes that are written atomically, even during a crash.
const sectorSize = 512

// journalMagic starts a journal. The journal is a stored format: one sector with the header and its CRC-32, followed by patches. A patch is
// its offset on the disk (8 bytes), its length (4 bytes) and its data. Numbers are little-endian.
const journalMagic = "holdfast-grow-1\n"

// maxPatch limits the data of a patch, in bytes.
const maxPatch = 1 << 20

// phase is the progress of a change.
type phase uint32

const (
	prepared phase = iota // nothing was overwritten yet, unless the marker is already on the disk
	marked                // the marker was written to the disk (see header)
	applied               // all changes are written, except for replacing the marker
)

// header is the first sector of a journal. Sizes and offsets are bytes.
//
// During the change, the sector at Key is overwritten with a marker, so that no operating system recognizes the half-changed disk. The
// first patch in the journal contains the final content of that sector.
type header struct {
	Magic            [len(journalMagic)]byte
	ID               [16]byte
	Was, Size        int64 // of the disk
	From, Length, By int64 // the move: see edit.Shift
	Left             int64 // the part at the start of the range that has yet to move
	Key              int64 // offset of the key sector: the start of the partition table, or the superblock
	PatchBytes       int64
	PatchSum         uint32
	Phase            phase
}

type journal struct {
	header
	file content.Editable
}

// readJournal returns fault.NotFound if the header was never written, and fault.Invalid if it is damaged or from a later version.
func readJournal(file content.Editable) (*journal, error) {
	sector := make([]byte, sectorSize)
	if _, err := file.ReadAt(sector, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if content.IsZero(sector) {
		return nil, fault.New(fault.NotFound, "the journal is empty")
	}
	j := &journal{file: file}
	n, err := binary.Decode(sector, le, &j.header)
	if err != nil || string(j.Magic[:]) != journalMagic || crc32.ChecksumIEEE(sector[:n]) != le.Uint32(sector[n:]) || !j.isPlausible() {
		return nil, fault.New(fault.Invalid, "the journal's header is damaged, or from a later version of Holdfast")
	}
	return j, nil
}

func (h *header) isPlausible() bool {
	for _, n := range []int64{h.Was, h.Size, h.From, h.Length, h.By, h.Left, h.Key, h.PatchBytes} {
		if n < 0 || n > 1<<60 {
			return false
		}
	}
	return h.From+h.Length+h.By <= h.Size && h.Left <= h.Length && (h.By > 0 || h.Length == 0) && h.Key+sectorSize <= h.Size &&
		h.Phase <= applied
}

// save makes the header durable.
func (j *journal) save() error {
	data, err := binary.Append(nil, le, &j.header)
	if err != nil {
		return err
	}
	sector := make([]byte, sectorSize)
	copy(sector, le.AppendUint32(data, crc32.ChecksumIEEE(data)))
	if _, err := j.file.WriteAt(sector, 0); err != nil {
		return fmt.Errorf("write the journal: %w", err)
	}
	return j.file.Sync()
}

// writeJournal records the changes from the original disk, whose size is `was` bytes, to the finished disk: the partition move, and one
// patch for every other difference.
func (p *Plan) writeJournal(file content.Editable, was int64, finished content.Disk, fileSystem bool) (*journal, error) {
	j := &journal{file: file, header: header{Was: was, Size: finished.Size(), Key: p.Before.KeySector()}}
	copy(j.Magic[:], journalMagic)
	_, _ = rand.Read(j.ID[:]) // never fails
	if s := p.shift; s.By > 0 {
		j.From, j.Length, j.By, j.Left = s.From, s.Length, s.By, s.Length
	}
	for _, s := range append([]content.Span{{Offset: j.Key, Length: sectorSize}}, p.edits.Changed()...) {
		data := make([]byte, s.Length)
		if err := content.ReadFull(finished, data, s.Offset); err != nil {
			return nil, err
		}
		if err := j.addPatch(data, s.Offset); err != nil {
			return nil, err
		}
	}
	if start, size := p.Part.Start, p.Part.Size; fileSystem {
		add := func(data []byte, off int64) error { return j.addPatch(data, start+off) }
		if err := content.Diff(content.Section(finished, start, size), content.Section(p.edits, start, size), add); err != nil {
			return nil, err
		}
	}
	if err := file.Sync(); err != nil {
		return nil, fmt.Errorf("sync the journal: %w", err)
	}
	return j, j.save()
}

func (j *journal) addPatch(data []byte, off int64) error {
	patch := append(le.AppendUint32(le.AppendUint64(nil, uint64(off)), uint32(len(data))), data...)
	if _, err := j.file.WriteAt(patch, sectorSize+j.PatchBytes); err != nil {
		return fmt.Errorf("write the journal: %w", err)
	}
	j.PatchBytes, j.PatchSum = j.PatchBytes+int64(len(patch)), crc32.Update(j.PatchSum, crc32.IEEETable, patch)
	return nil
}

// eachPatch calls fn for the patches in order. It returns fault.Invalid at the end if their checksum is wrong.
func (j *journal) eachPatch(fn func(data []byte, off int64) error) error {
	sum, head := crc32.NewIEEE(), make([]byte, 12)
	in := io.TeeReader(io.NewSectionReader(j.file, sectorSize, j.PatchBytes), sum)
	damaged := fault.New(fault.Invalid, "the journal's patches are damaged")
	for done := int64(0); done < j.PatchBytes; {
		if _, err := io.ReadFull(in, head); err != nil {
			return fmt.Errorf("%w: %w", damaged, err)
		}
		off, length := int64(le.Uint64(head)), int64(le.Uint32(head[8:]))
		if length > maxPatch || off < 0 || off > j.Size-length || done == 0 && (off != j.Key || length != sectorSize) {
			return damaged
		}
		data := make([]byte, length)
		if _, err := io.ReadFull(in, data); err != nil {
			return fmt.Errorf("%w: %w", damaged, err)
		}
		if err := fn(data, off); err != nil {
			return err
		}
		done += int64(len(head)) + length
	}
	if j.PatchBytes == 0 || sum.Sum32() != j.PatchSum {
		return damaged
	}
	return nil
}

// mark returns the marker: the sector that is written at the offset Key while the change is in progress.
func (j *journal) mark() []byte {
	sector := make([]byte, sectorSize)
	copy(sector, inspect.UnfinishedMark+string(j.ID[:]))
	return sector
}

// hasMarked reports whether this journal's marker is on the disk.
func (j *journal) hasMarked(disk content.Disk) (bool, error) {
	if disk.Size() != j.Size {
		return false, nil
	}
	sector := make([]byte, sectorSize)
	err := content.ReadFull(disk, sector, j.Key)
	return bytes.Equal(sector, j.mark()), err
}

// hasFinished reports whether the disk is the result of this journal, and not a backup from before the change.
func (j *journal) hasFinished(disk content.Disk) (bool, error) {
	if j.Phase != applied || disk.Size() != j.Size {
		return false, nil
	}
	if j.Was != j.Size {
		return true, nil
	}
	same := true
	err := j.eachPatch(func(data []byte, off int64) error {
		found := make([]byte, len(data))
		err := content.ReadFull(disk, found, off)
		same = same && bytes.Equal(found, data)
		return err
	})
	return same, err
}

package vdisk

import (
	"errors"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/raw"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vdi"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/vmdk"
)

// writableDisk is the disk of an image that is open for writing.
type writableDisk interface {
	content.Disk
	io.WriterAt
	Sync() error
}

// Editor reads and writes the disk of an image in place. Writes before a completed Sync survive a crash, and each sector that was written
// later has either its old or its new content. Only reads may run concurrently.
type Editor struct {
	writableDisk
	image   *Image // closed; it only describes the files
	file    *os.File
	renewed bool // the descriptor of a flat VMDK has a new content ID
}

// Edit opens an image for writing and calls do. It has the same requirements as Grow, and holds the same locks until do returns. Edit
// itself does not change the image.
func Edit(path string, options Options, do func(*Editor) error) error {
	i, err := Open(path, options)
	if err != nil {
		return err
	}
	data, err := i.dataFile()
	if err = errors.Join(err, i.Close()); err != nil {
		return err
	}
	return withLockedFile(data, false, func(file content.Editable, _ int64) error {
		e := &Editor{image: i, file: file.(*os.File)}
		if err := e.load(i.Size()); err != nil {
			return err
		}
		return do(e)
	})
}

// dataFile returns the one file that an Editor writes to, or an error if the image cannot be edited.
func (i *Image) dataFile() (string, error) {
	if err := i.CanGrow(i.Size()); err != nil {
		return "", err
	}
	if err := i.checkNoDependents(); err != nil {
		return "", err
	}
	switch d := i.top.(type) {
	case *vmdk.Disk:
		if i.Subformat != "monolithicSparse" {
			return soleFlat(i, d)
		}
		return i.Path, nil
	case *vdi.Image:
		return i.Path, nil
	}
	if i.Format != Raw || (i.FileBytes+raw.SectorSize-1)/raw.SectorSize*raw.SectorSize != i.Size() {
		return "", fault.New(fault.Unsupported, "%s cannot be changed in place: use `holdfast image convert`", i.Path)
	}
	return i.Path, nil
}

// load reads the image's tables. The size argument is the disk's size in bytes, which a flat file does not record.
func (e *Editor) load(size int64) error {
	length, err := e.file.Seek(0, io.SeekEnd)
	switch {
	case err != nil:
	case e.image.Format == VDI:
		e.writableDisk, err = vdi.Edit(e.file, length)
	case e.image.Subformat == "monolithicSparse":
		e.writableDisk, err = vmdk.Edit(e.file, length)
	default:
		e.writableDisk = flatEditor{content.Resized(raw.Shared(e.file, 0, min(length, size)), size), e.file}
	}
	return err
}

// WriteAt writes to the disk. Before the first write, a VMDK or VDI durably gets a new content ID, so that a linked clone in another
// folder can detect the change.
func (e *Editor) WriteAt(p []byte, off int64) (int, error) {
	_, flat := e.writableDisk.(flatEditor) // the editors of the other formats change the ID themselves
	if d, ok := e.image.top.(*vmdk.Disk); ok && flat && !e.renewed {
		d.RenewContentID()
		if err := e.image.writeDescriptor(e.Size()); err != nil {
			return 0, err
		}
		e.renewed = true
	}
	return e.writableDisk.WriteAt(p, off)
}

// flatEditor is a file whose bytes are the disk's bytes.
type flatEditor struct {
	content.Disk
	file *os.File
}

func (f flatEditor) WriteAt(p []byte, off int64) (int, error) { return f.file.WriteAt(p, off) }

func (f flatEditor) Sync() error { return f.file.Sync() }

// Piece implements content.Pieces, so that a copy of a flat disk can share its blocks.
func (e *Editor) Piece(off int64) (content.Span, io.ReaderAt, error) {
	s, err := e.Span(off)
	if f, ok := e.writableDisk.(flatEditor); ok {
		return s, f.Disk, err
	}
	return s, e.writableDisk, err
}

// Check returns fault.Precondition if the image's tables are damaged. Opening a VDI has already checked that.
func (e *Editor) Check() error {
	if sparse, ok := e.writableDisk.(*vmdk.Editor); ok {
		return sparse.Check()
	}
	return nil
}

// Recover repairs the image's redundant metadata after an earlier Editor has crashed.
func (e *Editor) Recover() error {
	if sparse, ok := e.writableDisk.(*vmdk.Editor); ok {
		return sparse.Mirror()
	}
	return e.Sync()
}

// CanGrow returns an error if the image's format cannot store a disk of size bytes.
func (e *Editor) CanGrow(size int64) error {
	length, err := e.file.Seek(0, io.SeekEnd)
	switch {
	case err != nil:
	case e.image.Format == VDI:
		err = vdi.Grow(dryRunFile{e.file}, length, size)
	case e.image.Subformat == "monolithicSparse":
		err = vmdk.Grow(dryRunFile{e.file}, length, size)
	}
	if errors.Is(err, errDryRunWrite) {
		return nil
	}
	return err
}

// Grow enlarges the disk to size bytes, with the guarantees of the function Grow. All earlier writes must have been synced.
func (e *Editor) Grow(size int64) error {
	length, err := e.file.Seek(0, io.SeekEnd)
	switch {
	case err != nil:
	case size < e.Size() || size%raw.SectorSize != 0:
		err = fault.New(fault.Range, "the disk has %d bytes and cannot grow to %d", e.Size(), size)
	case e.image.Format == VDI:
		err = vdi.Grow(e.file, length, size)
	case e.image.Subformat == "monolithicSparse":
		err = vmdk.Grow(e.file, length, size)
	case e.image.Format == VMDK && size > e.Size():
		err = e.growFlat(length, size)
	default:
		err = extend(e.file, length, size)
	}
	if err != nil {
		return err
	}
	return e.load(size)
}

// growFlat is like the function growFlat, for an extent file that is already locked.
func (e *Editor) growFlat(length, size int64) error {
	if length > e.Size() { // data past the end was never part of the disk
		if err := e.file.Truncate(e.Size()); err != nil {
			return err
		}
	}
	if err := extend(e.file, min(length, e.Size()), size); err != nil {
		return err
	}
	return e.image.writeDescriptor(size)
}

// Package raw reads raw disks: sparse files and block devices.
package raw

import (
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// SectorSize is the unit of disk sizes, in bytes.
const SectorSize = 512

// Disk is a file, a block device, or a range of a file.
type Disk struct {
	file       *os.File
	from, size int64
	shared     bool // Close leaves the file open; its owner closes it
}

var _ content.Disk = (*Disk)(nil)

// New returns a whole file or block device as a disk, and takes ownership of it. It returns fault.Invalid if the last sector is incomplete.
func New(file *os.File) (*Disk, error) {
	size, err := file.Seek(0, io.SeekEnd) // also works for a block device
	if err != nil {
		return nil, fmt.Errorf("find the size of %s: %w", file.Name(), err)
	}
	if size%SectorSize != 0 {
		return nil, fault.New(fault.Invalid, "%s has %d bytes, which is not a multiple of the sector size %d: it is truncated, or is not a disk",
			file.Name(), size, SectorSize)
	}
	return &Disk{file: file, size: size}, nil
}

// Section returns a disk made of `size` bytes of a file, starting at the offset `from`.
func Section(file *os.File, from, size int64) *Disk { return &Disk{file: file, from: from, size: size} }

// Shared is like Section, but closing the disk leaves the file open.
func Shared(file *os.File, from, size int64) *Disk {
	return &Disk{file: file, from: from, size: size, shared: true}
}

// Clone makes an empty output file share all blocks of the disk's file, which takes no time or space (ioctl_ficlone(2), on Btrfs and XFS).
// It returns false if the file system does not support cloning, the disk is only part of a file, or the files are on different file
// systems.
func (d *Disk) Clone(out *os.File) bool {
	info, err := d.file.Stat()
	if err != nil || !info.Mode().IsRegular() || d.from != 0 || info.Size() != d.size {
		return false
	}
	return osfile.Clone(out, d.file)
}

// Size implements content.Disk.
func (d *Disk) Size() int64 { return d.size }

// SectorSize is the logical sector size of a block device in bytes, and 0 for a file.
func (d *Disk) SectorSize() int64 { return osfile.SectorSize(d.file) }

// Close implements content.Disk.
func (d *Disk) Close() error {
	if d.shared {
		return nil
	}
	return filelock.Close(d.file) // package vdisk locks the files of images
}

// ReadAt implements content.Disk.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) {
	rest := d.size - off
	if off < 0 || rest <= 0 {
		return 0, io.EOF
	}
	if int64(len(p)) <= rest {
		return d.file.ReadAt(p, d.from+off)
	}
	n, err := d.file.ReadAt(p[:rest], d.from+off)
	if err == nil {
		err = io.EOF
	}
	return n, err
}

// Piece implements content.Pieces.
func (d *Disk) Piece(off int64) (content.Span, io.ReaderAt, error) {
	s, err := d.Span(off)
	return s, content.Shifted{File: d.file, At: d.from}, err
}

// Span implements content.Disk. If the system cannot find holes, everything is data.
func (d *Disk) Span(off int64) (content.Span, error) {
	s := content.Span{Offset: off, Length: d.size - off}
	data, end, err := osfile.Extent(d.file, d.from+off)
	if err != nil {
		return s, fmt.Errorf("search for holes in %s from byte %d: %w", d.file.Name(), d.from+off, err)
	}
	if !data {
		s.Kind = content.Hole
	}
	return content.Clip(s, end-d.from), nil
}

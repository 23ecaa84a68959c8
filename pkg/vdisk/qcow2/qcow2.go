// Package qcow2 reads QEMU's images with a library. It cannot write them.
package qcow2

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	library "github.com/lima-vm/go-qcow2reader/image/qcow2"

	"github.com/lima-vm/go-qcow2reader/image"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/content"
)

// Is reports whether a file starts with the qcow2 signature.
func Is(head []byte) bool { return bytes.HasPrefix(head, []byte("QFI\xfb")) }

// Disk is a qcow2 image.
type Disk struct {
	image  image.Image
	file   File
	length int64 // the file's length, in bytes
	layout layout
}

var _ content.Disk = (*Disk)(nil)

// File is the file of an image.
type File interface {
	io.ReaderAt
	io.Closer
}

// Offsets of the header's fields (QEMU: docs/interop/qcow2.txt).
const (
	atBacking  = 8
	atClusters = 20
	atSize     = 24
	atL1Size   = 36
	headerSize = 72
)

// maxL1 limits the number of entries in the L1 table, so that the table takes at most 16 MiB of memory.
const maxL1 = 2 << 20

// Open reads the header of an image. The optional length is the file's size in bytes; if it is omitted, Open finds the size by reading.
// Open returns fault.Unsupported for an image with a backing file, because the library would open any local file that the image names.
func Open(file File, length ...int64) (*Disk, error) {
	size, err := fileSize(file, length)
	if err != nil {
		return nil, err
	}
	head := make([]byte, headerSize)
	if _, err := file.ReadAt(head, 0); err != nil {
		return nil, fault.New(fault.Invalid, "read the header: %v", err)
	}
	be := binary.BigEndian
	if be.Uint64(head[atBacking:]) != 0 {
		return nil, fault.New(fault.Unsupported,
			"the image has a backing file (the backing file offset at byte %d is not 0): first merge the two into one image with `qemu-img convert`",
			atBacking)
	}
	if bits := be.Uint32(head[atClusters:]); bits < 9 || bits > 21 {
		return nil, fault.New(fault.Invalid, "the qcow2 cluster size (header byte %d) is 2^%d, but must be from 2^9 to 2^21", atClusters, bits)
	}
	if l1 := be.Uint32(head[atL1Size:]); l1 > maxL1 {
		return nil, fault.New(fault.Invalid, "the qcow2 L1 table size (header byte %d) is %d entries, but at most %d are supported",
			atL1Size, l1, maxL1)
	}
	if disk := be.Uint64(head[atSize:]); disk == 0 || disk > 1<<60 || disk%512 != 0 {
		return nil, fault.New(fault.Invalid, "the qcow2 disk size (header byte %d) is %d, but must be a positive multiple of 512", atSize, disk)
	}
	tables, err := readLayout(file, head)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%v", err)
	}
	opened, err := library.Open(file, nil)
	if err == nil {
		err = opened.Readable()
	}
	if err != nil {
		return nil, fault.New(fault.Unsupported, "read the image: %v", err)
	}
	return &Disk{image: opened, file: file, length: size, layout: tables}, nil
}

// fileSize returns the size that the caller gave, or else the offset of the first byte that cannot be read.
func fileSize(file File, given []int64) (int64, error) {
	switch {
	case len(given) > 1:
		return 0, fault.New(fault.Invalid, "internal error: %d file lengths were given for one qcow2 file", len(given))
	case len(given) == 1:
		return given[0], nil
	}
	low, high := int64(0), int64(1)<<62
	for low < high {
		middle := low + (high-low)/2
		switch n, err := file.ReadAt(make([]byte, 1), middle); {
		case n == 1:
			low = middle + 1
		case errors.Is(err, io.EOF):
			high = middle
		default:
			return 0, fmt.Errorf("find the size of the file: %w", err)
		}
	}
	return low, nil
}

// Size implements content.Disk.
func (d *Disk) Size() int64 { return d.image.Size() }

// Close implements content.Disk.
func (d *Disk) Close() error { return d.file.Close() }

// ReadAt implements content.Disk.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) { return d.image.ReadAt(p, off) }

// Span implements content.Disk.
func (d *Disk) Span(off int64) (content.Span, error) {
	s := content.Span{Offset: off, Length: d.Size() - off}
	found, err := d.image.Extent(off, s.Length)
	if err != nil {
		return s, fmt.Errorf("look up offset %d: %w", off, err)
	}
	switch {
	case !found.Allocated:
		s.Kind = content.Hole
	case found.Zero:
		s.Kind = content.Zero
	}
	return content.Clip(s, found.Start+found.Length), nil
}

// Package qcow2 reads and writes QEMU's images (QEMU: docs/interop/qcow2.txt). It never opens a file that an image names.
package qcow2

import (
	"bytes"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

const magic = "QFI\xfb"

// Is reports whether a file starts with the qcow2 signature.
func Is(head []byte) bool { return bytes.HasPrefix(head, []byte(magic)) }

// Disk is a qcow2 image, without its backing file.
type Disk struct {
	layout
	file     *blob.File
	length   int64 // the file's length, in bytes
	l1       []byte
	tables   *blob.Cache[[]byte] // L2 tables, by their offset in the file
	clusters *blob.Cache[[]byte] // decompressed clusters, by their offset on the disk
}

var _ content.Disk = (*Disk)(nil)

// cacheBytes limits each of an image's two caches.
const cacheBytes = 8 << 20

// Open reads an image that may have a backing file, from which the caller must fill the disk's holes (see Backing and content.Over).
// Holes in the file are not read. On success the disk owns the file.
func Open(file content.Disk) (*Disk, error) {
	l, err := readLayout(file)
	if err != nil {
		return nil, err
	}
	l1, err := blob.Read(file, l.l1Offset, 8*l.l1Size, "the qcow2 L1 table (its offset is at header byte 40)")
	if err != nil {
		return nil, err
	}
	limit := int(min(cacheBytes/l.cluster(), 32))
	return &Disk{
		layout: l, file: &blob.File{Disk: file}, length: file.Size(), l1: l1,
		tables: &blob.Cache[[]byte]{Limit: limit}, clusters: &blob.Cache[[]byte]{Limit: limit},
	}, nil
}

// Backing returns the name of the backing file and QEMU's name for its format. Each is "" if the image does not record it.
func (d *Disk) Backing() (name, format string) { return d.backing, d.backingFormat }

// MarkedCorrupt reports whether QEMU has found the image damaged.
func (d *Disk) MarkedCorrupt() bool { return d.features&featureCorrupt != 0 }

// InternalSnapshots returns the number of earlier states that the file holds. The Disk reads only the current one.
func (d *Disk) InternalSnapshots() int { return d.snapshots }

// HasBitmaps reports whether the file has persistent dirty bitmaps.
func (d *Disk) HasBitmaps() bool { return d.bitmaps }

// Size implements content.Disk.
func (d *Disk) Size() int64 { return d.size }

// Close implements content.Disk.
func (d *Disk) Close() error { return d.file.Close() }

// ReadAt implements content.Disk.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(d, p, off) }

// Span implements content.Disk.
func (d *Disk) Span(off int64) (content.Span, error) {
	s, _, err := d.Piece(off)
	return s, err
}

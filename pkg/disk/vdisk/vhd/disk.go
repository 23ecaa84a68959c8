// Package vhd reads Microsoft's images: VHD (Virtual Hard Disk Image Format Specification 1.0) and VHDX ([MS-VHDX]). Both map large blocks
// with one table, and a differencing image has a bitmap of the sectors that it contains. The package never opens a file that an image
// names.
package vhd

import (
	"cmp"
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/blob"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// maxTable limits the size of the block allocation table, in bytes.
const maxTable = 64 << 20

// Subformats.
const (
	fixed        = "fixed"
	dynamic      = "dynamic"
	differencing = "differencing"
)

// Disk is an image without its parent.
type Disk struct {
	Subformat string
	ID        string  // the identifier by which a child refers to this image
	Parent    *Parent // nil: none

	file                    *blob.File
	size, blockSize, sector int64
	locate                  func(number int64) (block, error)
	highBitFirst            bool // the order of the sectors in a byte of a bitmap
	bitmaps                 blob.Cache[[]byte]
	damage                  []error // found while opening; the image can be read in spite of it
}

var _ content.Disk = (*Disk)(nil)

// Parent identifies the parent of a differencing image.
type Parent struct {
	Path string   // on the machine that created the image
	IDs  []string // the parent's ID must be one of these
}

// block locates a block in the file.
type block struct {
	kind   content.Kind
	at     int64
	bitmap int64 // the offset of the block's sector bitmap; 0 if all sectors are present
}

// LogicalSectorSize returns the sector size that the guest sees.
func (d *Disk) LogicalSectorSize() int64 { return d.sector }

// Size implements content.Disk.
func (d *Disk) Size() int64 { return d.size }

// SectorSize is the logical sector size in bytes if it is not the usual 512, and 0 otherwise. The value 512 is not reported because
// converters write it regardless of the disk's real sector size.
func (d *Disk) SectorSize() int64 {
	if d.sector == 512 {
		return 0
	}
	return d.sector
}

// Close implements content.Disk.
func (d *Disk) Close() error { return d.file.Close() }

// ReadAt implements content.Disk.
func (d *Disk) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(d, p, off) }

// Span implements content.Disk.
func (d *Disk) Span(off int64) (content.Span, error) {
	s, _, err := d.Piece(off)
	return s, err
}

// blockLength is the number of the disk's bytes in a block.
func (d *Disk) blockLength(number int64) int64 { return min(d.blockSize, d.size-number*d.blockSize) }

// block locates a block, and checks that it is inside the file.
func (d *Disk) block(number int64) (block, error) {
	b, err := d.locate(number)
	if err == nil && b.kind == content.Data && (b.at < 0 || b.at > d.file.Size()-d.blockLength(number)) {
		err = fault.New(fault.Invalid, "block %d is at byte %d, but the file has only %d bytes: it is truncated or damaged",
			number, b.at, d.file.Size())
	}
	return b, err
}

func (d *Disk) bitmap(b block) ([]byte, error) {
	return d.bitmaps.Get(b.bitmap, func() ([]byte, error) {
		return blob.Read(d.file, b.bitmap, (d.blockSize/d.sector+7)/8, "a sector bitmap")
	})
}

// maxRun limits the sectors that one lookup merges, because the caller may need only the first of them.
const maxRun = 4096

// Piece implements content.Pieces.
func (d *Disk) Piece(off int64) (content.Span, io.ReaderAt, error) {
	number, inside := off/d.blockSize, off%d.blockSize
	b, err := d.block(number)
	span := content.Span{Offset: off, Length: d.blockLength(number) - inside, Kind: b.kind}
	if err != nil || b.kind != content.Data {
		return span, nil, err
	}
	if b.bitmap != 0 {
		bitmap, err := d.bitmap(b)
		if err != nil {
			return span, nil, err
		}
		first := inside / d.sector
		present, end := d.isPresent(bitmap, first), first+1
		for end < min(d.blockSize/d.sector, first+maxRun) && d.isPresent(bitmap, end) == present {
			end++
		}
		span = content.Clip(span, off-inside+end*d.sector)
		if !present {
			span.Kind = content.Hole
			return span, nil, nil
		}
	}
	return d.file.Stored(span, b.at+inside)
}

func (d *Disk) isPresent(bitmap []byte, sector int64) bool {
	bit := sector % 8
	if d.highBitFirst {
		bit = 7 - bit
	}
	return bitmap[sector/8]>>bit&1 != 0
}

// Check verifies that all blocks are inside the file and do not overlap, and returns at most limit findings.
func (d *Disk) Check(limit int) ([]string, error) {
	found := blob.Findings{Limit: limit}
	for _, err := range d.damage {
		found.Add(err)
	}
	type placed struct{ number, at int64 }
	var stored []placed
	for number := int64(0); number*d.blockSize < d.size && !found.Done(); number++ {
		b, err := d.block(number)
		if !found.Add(err) || b.kind != content.Data {
			continue
		}
		stored = append(stored, placed{number, b.at})
		if b.bitmap != 0 {
			_, err := d.bitmap(b)
			found.Add(err)
		}
	}
	slices.SortFunc(stored, func(a, b placed) int { return cmp.Compare(a.at, b.at) })
	for n := 1; n < len(stored) && !found.Done(); n++ {
		if a, b := stored[n-1], stored[n]; a.at+d.blockLength(a.number) > b.at {
			found.Add(fault.New(fault.Invalid, "blocks %d and %d overlap at byte %d", a.number, b.number, b.at))
		}
	}
	return found.List, found.Err
}

// decodeUTF16 decodes text that ends at the first zero.
func decodeUTF16(raw []byte, order binary.ByteOrder) string {
	units := make([]uint16, len(raw)/2)
	for n := range units {
		units[n] = order.Uint16(raw[2*n:])
	}
	text, _, _ := strings.Cut(string(utf16.Decode(units)), "\x00")
	return text
}

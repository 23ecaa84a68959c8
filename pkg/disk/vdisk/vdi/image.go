package vdi

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// File is the file of an image.
type File interface {
	io.ReaderAt
	io.Closer
}

// Image reads a VDI image. A differencing image has holes wherever the data comes from its parent (see content.Over).
type Image struct {
	Header
	file   File
	length int64
	blocks []uint32
}

var _ content.Disk = (*Image)(nil)

// Open reads the header and map of a file of length bytes. On success the image owns the file. It uses 4 bytes of memory per block, at most
// 64 MiB. Map entries are validated when they are used, and by Check.
func Open(file File, length int64) (*Image, error) {
	h, err := readHeader(file, length)
	if err != nil {
		return nil, err
	}
	i := &Image{Header: *h, file: file, length: length}
	i.blocks, err = readMap(file, h)
	return i, err
}

func readMap(file io.ReaderAt, h *Header) ([]uint32, error) {
	raw := make([]byte, 4*int64(h.Blocks))
	if _, err := file.ReadAt(raw, int64(h.MapOffset)); err != nil {
		return nil, fmt.Errorf("read the block map at byte %d: %w", h.MapOffset, err)
	}
	blocks := make([]uint32, h.Blocks)
	for n := range blocks {
		blocks[n] = binary.LittleEndian.Uint32(raw[4*n:])
	}
	return blocks, nil
}

// Size implements content.Disk.
func (i *Image) Size() int64 { return int64(i.Header.Size) }

// Close implements content.Disk.
func (i *Image) Close() error { return i.file.Close() }

// ReadAt implements content.Disk.
func (i *Image) ReadAt(p []byte, off int64) (int, error) { return content.ReadAt(i, p, off) }

// Span implements content.Disk.
func (i *Image) Span(off int64) (content.Span, error) {
	s, _, err := i.Piece(off)
	return s, err
}

// maxPieceBlocks limits the blocks in a piece, because every lookup scans the piece.
const maxPieceBlocks = 1024

// Piece implements content.Pieces. Blocks that are contiguous in the file form one piece.
func (i *Image) Piece(off int64) (content.Span, io.ReaderAt, error) {
	size := int64(i.BlockSize)
	first := off / size
	entry := i.blocks[first]
	run := first + 1
	for run < min(int64(len(i.blocks)), first+maxPieceBlocks) && follows(entry, i.blocks[run], run-first) {
		run++
	}
	s := content.Clip(content.Span{Offset: off, Length: run*size - off, Kind: kindOf(entry)}, i.Size())
	if s.Kind != content.Data {
		return s, nil, nil
	}
	at := i.blockAt(entry)
	last := i.blocks[run-1]
	if end := at + s.End() - first*size; end > i.length {
		return s, nil, fault.New(fault.Invalid, "the block map at byte %d places block %d at file block %d, which ends at byte %d, "+
			"but the file has only %d bytes: it is truncated, or the map is damaged",
			int64(i.MapOffset)+4*(run-1), run-1, last, i.blockAt(last)+size, i.length)
	}
	return s, content.Shifted{File: i.file, At: at - first*size}, nil
}

func kindOf(entry uint32) content.Kind {
	switch entry {
	case free:
		return content.Hole
	case zeroed:
		return content.Zero
	}
	return content.Data
}

// follows reports whether the map entry that comes n blocks after the entry `first` belongs to the same piece.
func follows(first, entry uint32, n int64) bool {
	if first >= firstSpecialEntry {
		return entry == first
	}
	return entry < firstSpecialEntry && int64(entry) == int64(first)+n
}

// Is reports whether a file starts with a VDI header.
func Is(head []byte) bool {
	return len(head) >= SignatureOffset+4 && binary.LittleEndian.Uint32(head[SignatureOffset:]) == Signature
}

// ID reads the UUID and the modification UUID of the image at path.
func ID(path string) (id, modified UUID, err error) {
	file, err := os.Open(path)
	if err != nil {
		return id, modified, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return id, modified, err
	}
	h, err := readHeader(file, info.Size())
	if err != nil {
		return id, modified, err
	}
	return h.UUID, h.Modified, nil
}

// Lineage returns the UUIDs of an image and of its parent from the file's first sector, whether or not the image is intact.
func Lineage(sector []byte) (id, parent UUID) {
	if len(sector) < atParentMod {
		return id, parent
	}
	return UUID(sector[atUUID:]), UUID(sector[atParent:])
}

package vdi

import (
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

const (
	// BlockSize is the block size of new images, in bytes. VirtualBox uses the same size.
	BlockSize = 1 << 20
	// align is the alignment of the map and the data in new images, as in VirtualBox.
	align = 1 << 20
	// page is the smallest run of zeros in a block that becomes a hole in the file, in bytes.
	page = 32 << 10
)

// Writer writes a dynamic image. It writes the blocks in disk order, and the map and the header last.
type Writer struct {
	out    io.WriterAt
	h      *Header
	blocks []uint32
}

// NewWriter starts an image of size bytes in a new, empty file.
func NewWriter(out io.WriterAt, size int64, id, modified UUID) (*Writer, error) {
	if size > maxMap/4*BlockSize {
		return nil, fault.New(fault.Range,
			"a VDI of %d bytes would need a block map of more than %d bytes: the largest supported disk is %d bytes",
			size, maxMap, int64(maxMap/4*BlockSize))
	}
	w := &Writer{out: out, h: newHeader(size, id, modified)}
	w.blocks = slices.Repeat([]uint32{free}, int(w.h.Blocks))
	return w, nil
}

// Pack implements the writer interface that conversions use.
func (w *Writer) Pack(chunk []byte, pieces []content.Piece) []content.Piece {
	return content.Pack(chunk, page, pieces)
}

// Put implements the writer interface that conversions use. Each chunk corresponds to one block.
func (w *Writer) Put(off int64, pieces []content.Piece) error {
	if len(pieces) == 0 {
		return nil
	}
	at := w.h.blockAt(w.h.Allocated)
	for _, p := range pieces {
		if err := p.Write(w.out, off, at+int64(p.At)); err != nil {
			return fmt.Errorf("write block %d: %w", off/BlockSize, err)
		}
	}
	w.blocks[off/BlockSize] = w.h.Allocated
	w.h.Allocated++
	return nil
}

// encode returns map entries in their on-disk form.
func encode(entries []uint32) []byte {
	b := make([]byte, 0, 4*len(entries))
	for _, entry := range entries {
		b = binary.LittleEndian.AppendUint32(b, entry)
	}
	return b
}

// Finish writes the map and the header, and returns the final file length.
func (w *Writer) Finish() (int64, error) {
	if _, err := w.out.WriteAt(encode(w.blocks), int64(w.h.MapOffset)); err != nil {
		return 0, fmt.Errorf("write the block map: %w", err)
	}
	if _, err := w.out.WriteAt(w.h.sector(), 0); err != nil {
		return 0, fmt.Errorf("write the header: %w", err)
	}
	return w.h.blockAt(w.h.Allocated), nil
}

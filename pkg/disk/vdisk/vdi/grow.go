package vdi

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// Grow enlarges the disk in an image file to size bytes, in place. The length argument is the file's length in bytes. After an interruption
// the image is valid and has either the old or the new size, and growing it again finishes the work. The file needs one extra block per 256
// GiB of disk, for the larger map.
//
// If there is room for the larger map before the data, only the map and the header are written. Otherwise the file's first blocks are
// copied to the end of the file and the old map is updated entry by entry, which does not change the content. The new map is then written
// where those blocks were, and one write of the header sector switches to it. In a fully allocated image, the old map temporarily refers to
// blocks beyond the header's count. Readers are not affected, but a strict checker reports the mismatch.
func Grow(file content.Editable, length, size int64) error {
	h, err := readHeader(file, length)
	if err != nil {
		return err
	}
	blocks, err := readMap(file, h)
	if err != nil {
		return err
	}
	g := &growth{file: file, length: length, h: h, blocks: blocks}
	to, err := g.target(size)
	if err != nil || to == nil {
		return err
	}
	err = g.clearTail()
	if err == nil && to.Type == Fixed {
		err = g.truncateUnused()
	}
	if err == nil && to.mapEnd() > int64(h.DataOffset) {
		err = g.freeMapSpace(to)
	}
	if err == nil {
		err = g.switchMap(to)
	}
	return err
}

// clearTail zeroes the part of the last block that is past the end of the old disk.
func (g *growth) clearTail() error {
	inside := int64(g.h.Size) % int64(g.h.BlockSize)
	entry := g.blocks[len(g.blocks)-1]
	if inside == 0 || entry >= firstSpecialEntry {
		return nil
	}
	if _, err := g.file.WriteAt(make([]byte, int64(g.h.BlockSize)-inside), g.h.blockAt(entry)+inside); err != nil {
		return fmt.Errorf("clear the end of the last block: %w", err)
	}
	g.length = max(g.length, g.h.blockAt(entry)+int64(g.h.BlockSize))
	return nil
}

// truncateUnused truncates the file after the last used block. This is needed because the new blocks of a fixed image start at that point
// and must read as zeros.
func (g *growth) truncateUnused() error {
	end := g.h.blockAt(g.next())
	if g.length <= end {
		return nil
	}
	if err := g.file.Truncate(end); err != nil {
		return fmt.Errorf("truncate the file after the last block: %w", err)
	}
	g.length = end
	return g.sync()
}

type growth struct {
	file   content.Editable
	length int64
	h      *Header
	blocks []uint32
}

// target returns the header of the grown image, or nil if it already has that size.
func (g *growth) target(size int64) (*Header, error) {
	h := g.h
	switch {
	case h.Type != Dynamic && h.Type != Fixed:
		return nil, fault.New(fault.Unsupported,
			"a differencing image cannot grow in place: convert it to a standalone image with `holdfast image convert` and --size")
	case size%512 != 0:
		return nil, fault.New(fault.Invalid, "%d bytes is not a multiple of the sector size 512", size)
	case size < int64(h.Size):
		return nil, fault.New(fault.Range, "the disk has %d bytes and cannot shrink to %d", h.Size, size)
	case size == int64(h.Size):
		return nil, nil
	}
	if h.DataOffset%512 != 0 {
		return nil, fault.New(fault.Unsupported,
			"the VDI data offset at byte %#x is %d, not a multiple of 512: use `holdfast image convert` with --size", atData, h.DataOffset)
	}
	if damage, _ := (&Image{Header: *h, length: g.length, blocks: g.blocks}).Check(1); len(damage) > 0 {
		return nil, fault.New(fault.Precondition, "the image is damaged, and growing it might make that worse: %s", damage[0])
	}
	blocks := (size + int64(h.BlockSize) - 1) / int64(h.BlockSize)
	if 4*blocks > maxMap {
		return nil, fault.New(fault.Range, "%d bytes need %d blocks of %d bytes: at most %d blocks are supported",
			size, blocks, h.BlockSize, maxMap/4)
	}
	to := *h
	to.Size, to.Blocks, to.Allocated = uint64(size), uint32(blocks), g.next()
	return &to, nil
}

// next returns the number of the block that follows the file's last used block.
func (g *growth) next() uint32 {
	next := uint32(0)
	for _, entry := range g.blocks {
		if entry < firstSpecialEntry {
			next = max(next, entry+1)
		}
	}
	return next
}

// freeMapSpace frees the file's first blocks for the new map, and sets the new offsets in the header `to`. The image is valid after each
// write.
func (g *growth) freeMapSpace(to *Header) error {
	size := int64(g.h.BlockSize)
	count := (4*int64(to.Blocks) + size - 1) / size
	begin := int64(g.h.DataOffset) + count*size
	if begin > math.MaxUint32 {
		return fault.New(fault.Range, "a VDI block map of %d blocks would end at byte %d, but the data must start within the first 4 GiB",
			to.Blocks, begin)
	}
	next, err := g.moveFirst(uint32(count))
	if err != nil {
		return err
	}
	to.MapOffset, to.DataOffset, to.Allocated = g.h.DataOffset, uint32(begin), next-uint32(count)
	for n, entry := range g.blocks {
		if entry < firstSpecialEntry {
			g.blocks[n] = entry - uint32(count)
		}
	}
	return nil
}

// moveFirst moves the used blocks among the first `count` blocks to the end of the file, and returns the next free block number.
func (g *growth) moveFirst(count uint32) (next uint32, err error) {
	next = max(g.next(), count)
	buffer := make([]byte, min(g.h.BlockSize, 1<<20))
	var moved []int
	for n, entry := range g.blocks {
		if entry >= count {
			continue
		}
		if err := g.copyBlock(entry, next, buffer); err != nil {
			return 0, fmt.Errorf("move block %d: %w", n, err)
		}
		g.blocks[n] = next
		moved = append(moved, n)
		next++
	}
	if err := g.extend(g.h.blockAt(next)); err != nil {
		return 0, err
	}
	if len(moved) == 0 {
		return next, nil
	}
	return next, g.recordMoves(moved, next)
}

// copyBlock copies a block within the file. The block at the end of the disk may be incomplete.
func (g *growth) copyBlock(from, to uint32, buffer []byte) error {
	for done := int64(0); done < int64(g.h.BlockSize); done += int64(len(buffer)) {
		n, err := g.file.ReadAt(buffer, g.h.blockAt(from)+done)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if _, err := g.file.WriteAt(buffer[:n], g.h.blockAt(to)+done); err != nil {
			return err
		}
	}
	return nil
}

// extend makes the file at least length bytes long, and syncs it.
func (g *growth) extend(length int64) error {
	if length > g.length {
		if err := g.file.Truncate(length); err != nil {
			return fmt.Errorf("extend the file to %d bytes: %w", length, err)
		}
		g.length = length
	}
	return g.sync()
}

func (g *growth) sync() error {
	if err := g.file.Sync(); err != nil {
		return fmt.Errorf("sync the image: %w", err)
	}
	return nil
}

// recordMoves writes the new block count to the header, and the positions of the moved blocks to the old map.
func (g *growth) recordMoves(moved []int, next uint32) error {
	g.h.Allocated = min(next, g.h.Blocks) // readers reject a higher count
	if err := g.writeHeader(g.h); err != nil {
		return err
	}
	for _, n := range moved {
		if err := g.writeMap(g.h, n, n+1); err != nil {
			return err
		}
	}
	return g.sync()
}

func (g *growth) writeHeader(h *Header) error {
	if _, err := g.file.WriteAt(h.sector(), 0); err != nil {
		return fmt.Errorf("write the header: %w", err)
	}
	return g.sync()
}

// writeMap writes the entries [from, to) to the map of h.
func (g *growth) writeMap(h *Header, from, to int) error {
	if _, err := g.file.WriteAt(encode(g.blocks[from:to]), int64(h.MapOffset)+4*int64(from)); err != nil {
		return fmt.Errorf("write the block map: %w", err)
	}
	return nil
}

// switchMap writes the new map, or its new entries, and then the header.
func (g *growth) switchMap(to *Header) error {
	from := len(g.blocks)
	if to.MapOffset != g.h.MapOffset {
		from = 0
	}
	for len(g.blocks) < int(to.Blocks) {
		entry := uint32(free)
		if to.Type == Fixed {
			entry = to.Allocated
			to.Allocated++
		}
		g.blocks = append(g.blocks, entry)
	}
	if err := g.writeMap(to, from, len(g.blocks)); err != nil {
		return err
	}
	if err := g.extend(to.blockAt(to.Allocated)); err != nil {
		return err
	}
	return g.writeHeader(to)
}

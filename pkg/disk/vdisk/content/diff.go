package content

import (
	"bytes"
	"fmt"
	"io"
)

// Diff reads diffStep bytes at a time, and compares them in blocks of diffBlock bytes.
const (
	diffStep  = 1 << 20
	diffBlock = 4096
)

// Diff compares the disk `now` with the disk `was`, and calls fn for each run of differing blocks, in ascending order and with the data
// from `now`. Both disks must have the same size. A range in which neither disk has data is not read. The function fn may write the run to
// the underlying storage of `was`, and must not retain p.
func Diff(now, was Disk, fn func(p []byte, off int64) error) error {
	var ours, theirs []byte
	for off := int64(0); off < now.Size(); {
		empty, err := commonHole(now, was, off)
		if err != nil {
			return err
		}
		off += empty
		if empty > 0 {
			continue
		}
		length := min(diffStep, now.Size()-off)
		if ours == nil {
			ours, theirs = make([]byte, length), make([]byte, length)
		}
		if err := ReadFull(now, ours[:length], off); err != nil {
			return err
		}
		if err := ReadFull(was, theirs[:length], off); err != nil {
			return err
		}
		if err := eachDifference(ours[:length], theirs[:length], off, fn); err != nil {
			return err
		}
		off += length
	}
	return nil
}

// commonHole returns the length of a range at off in which neither disk has data.
func commonHole(a, b Disk, off int64) (int64, error) {
	first, err := a.Span(off)
	if err != nil || first.Kind == Data {
		return 0, err
	}
	second, err := b.Span(off)
	if err != nil || second.Kind == Data {
		return 0, err
	}
	return min(first.Length, second.Length), nil
}

func eachDifference(ours, theirs []byte, off int64, fn func(p []byte, off int64) error) error {
	differs := func(at int) bool {
		end := min(at+diffBlock, len(ours))
		return !bytes.Equal(ours[at:end], theirs[at:end])
	}
	for at := 0; at < len(ours); at += diffBlock {
		begin := at
		for at < len(ours) && differs(at) {
			at += diffBlock
		}
		if at > begin {
			if err := fn(ours[begin:min(at, len(ours))], off+int64(begin)); err != nil {
				return err
			}
		}
	}
	return nil
}

// ReadFull fills p from the offset off, or returns an error that names the offset.
func ReadFull(from io.ReaderAt, p []byte, off int64) error {
	if n, err := from.ReadAt(p, off); n < len(p) {
		return fmt.Errorf("read the data at offset %d: %w", off, unexpected(err))
	}
	return nil
}

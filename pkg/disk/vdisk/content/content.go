// Package content defines the interface to a virtual disk's contents, independent of the file format. The readers of all formats implement
// it, and conversion, import and comparison use it. It opens no files.
package content

import (
	"errors"
	"fmt"
	"io"
)

// Kind is the allocation state of a span.
type Kind uint8

// Kinds of spans.
const (
	Data Kind = iota // was written, possibly with zeros
	Zero             // is marked as zeros, and hides the parent's data
	Hole             // was never written: zeros, or the parent's data
)

// String names the kind as `holdfast image map` prints it.
func (k Kind) String() string {
	switch k {
	case Data:
		return "data"
	case Zero:
		return "zero"
	case Hole:
		return "hole"
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Span is a range of a disk with one Kind. Offset and Length are in bytes.
type Span struct {
	Offset, Length int64
	Kind           Kind
}

// End returns the offset just past the span.
func (s Span) End() int64 { return s.Offset + s.Length }

// Disk is the content of a virtual disk. ReadAt is safe for concurrent use and returns zeros for unwritten ranges. At the end of the disk
// it returns the bytes read and io.EOF.
type Disk interface {
	io.ReaderAt
	io.Closer
	// Size is in bytes.
	Size() int64
	// Span returns a range of a single kind that starts at off, where 0 <= off < Size. The range may end before the kind changes, but never
	// after that point, and never past Size.
	Span(off int64) (Span, error)
}

// Clip shortens a span so that it ends at limit. The span must start before limit.
func Clip(s Span, limit int64) Span {
	s.Length = min(s.Length, limit-s.Offset)
	return s
}

// Each calls fn for each span of a disk in ascending order, merging adjacent spans of the same kind.
func Each(d Disk, fn func(Span) error) error {
	var run Span
	for off := int64(0); off < d.Size(); {
		s, err := d.Span(off)
		if err != nil {
			return err
		}
		if s.Length <= 0 || s.Offset != off {
			return fmt.Errorf("the disk image reported an invalid data range for offset %d: %d bytes at offset %d", off, s.Length, s.Offset)
		}
		off = s.End()
		switch {
		case run.Length == 0:
			run = s
		case run.Kind == s.Kind:
			run.Length += s.Length
		default:
			if err := fn(run); err != nil {
				return err
			}
			run = s
		}
	}
	if run.Length == 0 {
		return nil
	}
	return fn(run)
}

// Pieces is implemented by formats to locate their data.
type Pieces interface {
	io.ReaderAt
	Size() int64
	// Piece returns a span of a single kind that starts at off. For a Data span, it also returns a reader that is addressed by disk
	// offsets. An implementation must not return itself as that reader.
	Piece(off int64) (Span, io.ReaderAt, error)
}

// ReadAt implements Disk.ReadAt for a Pieces.
func ReadAt(d Pieces, p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("offset %d is negative", off)
	}
	n := 0
	for n < len(p) {
		at := off + int64(n)
		if at >= d.Size() {
			return n, io.EOF
		}
		s, from, err := d.Piece(at)
		if err != nil {
			return n, err
		}
		part := p[n:min(int64(len(p)), int64(n)+s.Length)]
		if s.Kind != Data {
			clear(part)
		} else if got, err := from.ReadAt(part, at); got < len(part) {
			return n + got, fmt.Errorf("read %d bytes at offset %d of the disk: %w", len(part), at, unexpected(err))
		}
		n += len(part)
	}
	return n, nil
}

// Locate resolves off through nested Pieces. It returns the underlying reader, the offset in that reader, and the number of bytes that are
// contiguous from that offset. The reader is nil if there is no data at off.
func Locate(d Pieces, off int64) (from io.ReaderAt, at, length int64, err error) {
	from, at, length = d, off, d.Size()-off
	for {
		switch r := from.(type) {
		case Pieces:
			s, next, err := r.Piece(at)
			if err != nil || s.Kind != Data {
				return nil, 0, 0, err
			}
			from, length = next, min(length, s.Length)
		case Shifted:
			from, at = r.File, r.At+at
		default:
			return from, at, length, nil
		}
	}
}

func unexpected(err error) error {
	if err == nil || errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// Shifted reads a disk that is stored at an offset in a file: byte x of the disk is byte At+x of the file. At may be negative.
type Shifted struct {
	File io.ReaderAt
	At   int64
}

// ReadAt implements io.ReaderAt.
func (s Shifted) ReadAt(p []byte, off int64) (int, error) { return s.File.ReadAt(p, s.At+off) }

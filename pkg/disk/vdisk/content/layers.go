package content

import (
	"errors"
	"io"
)

// Over layers child over parent, as in a snapshot or differencing image: holes in the child read as the parent's data. Closing the result
// closes both disks. A shorter parent reads as zeros past its end.
func Over(child, parent Disk) Disk { return &layers{child, parent} }

type layers struct{ child, parent Disk }

func (l *layers) Size() int64 { return l.child.Size() }

func (l *layers) Close() error { return errors.Join(l.child.Close(), l.parent.Close()) }

func (l *layers) ReadAt(p []byte, off int64) (int, error) { return ReadAt(l, p, off) }

func (l *layers) Span(off int64) (Span, error) {
	s, _, err := l.Piece(off)
	return s, err
}

// Piece implements Pieces.
func (l *layers) Piece(off int64) (Span, io.ReaderAt, error) {
	s, err := l.child.Span(off)
	if err != nil || s.Kind != Hole {
		return s, l.child, err
	}
	if off >= l.parent.Size() {
		return s, nil, nil
	}
	below, err := l.parent.Span(off)
	return Clip(below, s.End()), l.parent, err
}

// Resized returns d truncated, or extended with a hole.
func Resized(d Disk, size int64) Disk {
	if size == d.Size() {
		return d
	}
	return &resized{d, size}
}

type resized struct {
	Disk
	size int64
}

func (r *resized) Size() int64 { return r.size }

func (r *resized) ReadAt(p []byte, off int64) (int, error) { return ReadAt(r, p, off) }

func (r *resized) Span(off int64) (Span, error) {
	s, _, err := r.Piece(off)
	return s, err
}

// Piece implements Pieces.
func (r *resized) Piece(off int64) (Span, io.ReaderAt, error) {
	if off >= r.Disk.Size() {
		return Span{Offset: off, Length: r.size - off, Kind: Hole}, nil, nil
	}
	s, err := r.Disk.Span(off)
	return Clip(s, r.size), r.Disk, err
}

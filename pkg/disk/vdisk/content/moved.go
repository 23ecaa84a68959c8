package content

import "io"

// Blank returns a disk of size bytes that is one hole.
func Blank(size int64) Disk { return blank(size) }

type blank int64

func (b blank) Size() int64 { return int64(b) }

func (blank) Close() error { return nil }

func (b blank) ReadAt(p []byte, off int64) (int, error) { return ReadAt(b, p, off) }

func (b blank) Span(off int64) (Span, error) {
	return Span{Offset: off, Length: int64(b) - off, Kind: Hole}, nil
}

// Piece implements Pieces.
func (b blank) Piece(off int64) (Span, io.ReaderAt, error) {
	s, err := b.Span(off)
	return s, nil, err
}

// Moved returns a view of d in which the range of `length` bytes at the offset `from` has moved towards the end by the given number of
// bytes. The vacated range is a hole. The destination must be inside d. Closing the result closes d.
func Moved(d Disk, from, length, by int64) Disk {
	if length == 0 || by == 0 {
		return d
	}
	return Spliced(Spliced(d, from, Blank(min(length, by))), from+by, Section(d, from, length))
}

// SectorSize returns the sector size of the underlying disk.
func (s *spliced) SectorSize() int64 { return SectorSize(s.Disk) }

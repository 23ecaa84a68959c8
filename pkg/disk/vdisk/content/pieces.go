package content

import "io"

// Piece is a part of a chunk that a writer stores. Data belongs at offset At of the chunk, and may be compressed.
type Piece struct {
	At   int
	Data []byte
}

// Pack appends the runs of non-zero blocks of a chunk. Their Data points into the chunk.
func Pack(chunk []byte, block int, pieces []Piece) []Piece {
	begin := -1
	for at := 0; at < len(chunk); at += block {
		switch zero := IsZero(chunk[at:min(at+block, len(chunk))]); {
		case !zero && begin < 0:
			begin = at
		case zero && begin >= 0:
			pieces, begin = append(pieces, Piece{begin, chunk[begin:at]}), -1
		}
	}
	if begin >= 0 {
		pieces = append(pieces, Piece{begin, chunk[begin:]})
	}
	return pieces
}

// Sharer is an output file that can share blocks with the source disk instead of copying them.
type Sharer interface {
	// Share maps length bytes, starting at offset `off` of the disk, to offset `at` of the file. If it returns false, the caller must write
	// the whole range.
	Share(off, at, length int64) bool
}

// Write writes the piece to a file at the offset `at`. Data must be uncompressed. The chunk argument is the chunk's offset on the disk.
func (p Piece) Write(out io.WriterAt, chunk, at int64) error {
	if s, ok := out.(Sharer); ok && s.Share(chunk+int64(p.At), at, int64(len(p.Data))) {
		return nil
	}
	_, err := out.WriteAt(p.Data, at)
	return err
}

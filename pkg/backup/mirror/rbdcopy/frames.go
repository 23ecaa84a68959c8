package rbdcopy

import (
	"crypto/sha256"
	"encoding/binary"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// This file is the format in which a mirror sends the differences between two snapshots of a block volume.
//
// A stream has extents in ascending order, then samples, then an end. A FrameReader's input is untrusted: it accepts nothing outside of the
// volume, and its memory is fixed.

// FrameKind is the first byte of a frame. The offset and the length follow as big-endian integers of 8 and 4 bytes, and then the payload.
type FrameKind byte

// The kinds of frames.
const (
	Data   FrameKind = 1 // the payload is the extent's content
	Zero   FrameKind = 2
	Sample FrameKind = 3 // the payload is the SHA-256 of an extent of the complete snapshot
	End    FrameKind = 4
)

// The limits of a stream.
const (
	MaxLength  = 4 << 20
	MaxSamples = 64
)

const headerSize = 13

// Frame describes an extent, in bytes.
type Frame struct {
	Kind    FrameKind
	Offset  uint64
	Length  uint32
	Payload []byte
}

// End returns the offset after the extent.
func (f Frame) End() uint64 { return f.Offset + uint64(f.Length) }

// WriteFrame encodes a frame.
func WriteFrame(w io.Writer, f Frame) error {
	header := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64([]byte{byte(f.Kind)}, f.Offset), f.Length)
	if _, err := w.Write(header); err != nil || len(f.Payload) == 0 {
		return err
	}
	_, err := w.Write(f.Payload)
	return err
}

// FrameReader decodes a stream.
type FrameReader struct {
	in             io.Reader
	position, size uint64
	samples        int
	buffer         []byte
}

// NewFrameReader returns a FrameReader for a stream that continues at an offset of a volume.
func NewFrameReader(in io.Reader, from, size uint64) *FrameReader {
	return &FrameReader{in: in, position: from, size: size}
}

// Next returns the next frame, whose payload is valid until the next call. A stream that stops before its End is fault.Unavailable.
func (r *FrameReader) Next() (Frame, error) {
	var header [headerSize]byte
	if err := content.ReadFull(r.in, header[:]); err != nil {
		return Frame{}, err
	}
	f := Frame{Kind: FrameKind(header[0]), Offset: binary.BigEndian.Uint64(header[1:]), Length: binary.BigEndian.Uint32(header[9:])}
	payload := 0
	switch {
	case f.Kind == End:
		return Frame{Kind: End}, nil
	case f.Length == 0 || f.Length > MaxLength || f.Offset > r.size || uint64(f.Length) > r.size-f.Offset:
		return Frame{}, fault.New(fault.Invalid, "the stream has an extent of %d bytes at offset %d, for a volume of %d bytes",
			f.Length, f.Offset, r.size)
	case f.Kind == Sample && r.samples < MaxSamples:
		r.samples, payload = r.samples+1, sha256.Size
	case f.Kind != Data && f.Kind != Zero || f.Offset < r.position || r.samples > 0:
		return Frame{}, fault.New(fault.Invalid, "the stream has an unexpected frame of kind %d at offset %d", f.Kind, f.Offset)
	case f.Kind == Data:
		r.position, payload = f.End(), int(f.Length)
	default:
		r.position = f.End()
	}
	if payload > len(r.buffer) {
		r.buffer = make([]byte, payload)
	}
	f.Payload = r.buffer[:payload]
	return f, content.ReadFull(r.in, f.Payload)
}

package qcow2

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/zstd"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// packedCluster reads one compressed cluster.
type packedCluster struct {
	of *Disk
	mapping
	begin int64 // on the disk
}

// ReadAt implements io.ReaderAt with disk offsets. A cluster that is read in parts is cached, so that it is decompressed once.
func (c *packedCluster) ReadAt(p []byte, off int64) (int, error) {
	if off == c.begin && int64(len(p)) == c.of.cluster() {
		if err := c.of.decompress(c.mapping, p); err != nil {
			return 0, err
		}
		return len(p), nil
	}
	plain, err := c.of.clusters.Get(c.begin, func() ([]byte, error) {
		plain := make([]byte, c.of.cluster())
		return plain, c.of.decompress(c.mapping, plain)
	})
	if err != nil {
		return 0, err
	}
	return bytes.NewReader(plain).ReadAt(p, off-c.begin)
}

// decompressors pools decompressors, which are expensive to create.
var decompressors = sync.Pool{New: func() any { return new(decompressor) }}

type decompressor struct {
	packed []byte
	flate  io.ReadCloser
	zstd   *zstd.Decoder
}

// decompress fills plain, which has the size of a cluster.
func (d *Disk) decompress(m mapping, plain []byte) error {
	z := decompressors.Get().(*decompressor)
	defer decompressors.Put(z)
	length := int(min(m.packed, d.length-m.at)) // the file may end inside the last sector
	z.packed = slices.Grow(z.packed[:0], length)[:length]
	if n, err := d.file.ReadAt(z.packed, m.at); n < length {
		return fmt.Errorf("read the qcow2 cluster at byte %d: %w", m.at, err)
	}
	expand := z.inflate
	if d.zstd {
		expand = z.decodeFrames
	}
	if err := expand(plain); err != nil {
		return fault.New(fault.Invalid, "the qcow2 cluster at byte %d cannot be decompressed: %v", m.at, err)
	}
	return nil
}

func (z *decompressor) inflate(plain []byte) error {
	source := bytes.NewReader(z.packed)
	if z.flate == nil {
		z.flate = flate.NewReader(source)
	} else if err := z.flate.(flate.Resetter).Reset(source, nil); err != nil {
		return err
	}
	_, err := io.ReadFull(z.flate, plain)
	return err
}

// decodeFrames decodes one zstd frame at a time, because the start of another cluster may follow in the same sector.
func (z *decompressor) decodeFrames(plain []byte) (err error) {
	if z.zstd == nil {
		if z.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true)); err != nil {
			return err
		}
	}
	for rest := z.packed; len(plain) > 0; {
		length, err := frameLength(rest)
		if err != nil {
			return err
		}
		out, err := z.zstd.DecodeAll(rest[:length], plain[:0:len(plain)])
		if err != nil {
			return err
		}
		if len(out) > 0 && &out[0] != &plain[0] {
			copy(plain, out)
		}
		rest, plain = rest[length:], plain[min(len(out), len(plain)):]
	}
	return nil
}

// frameLength returns the length of the zstd frame at the start of data (RFC 8878, 3.1.1).
func frameLength(data []byte) (int, error) {
	var h zstd.Header
	if err := h.Decode(data); err != nil {
		return 0, err
	}
	const repeatedByte = 1 // a type of block
	at := h.HeaderSize
	for last := false; !last; {
		if at+3 > len(data) {
			return 0, io.ErrUnexpectedEOF
		}
		block := int(data[at]) | int(data[at+1])<<8 | int(data[at+2])<<16
		size := block >> 3
		if block>>1&3 == repeatedByte {
			size = 1
		}
		at, last = at+3+size, block&1 != 0
	}
	if h.HasCheckSum {
		at += 4
	}
	if at > len(data) {
		return 0, io.ErrUnexpectedEOF
	}
	return at, nil
}

// Package transfer copies a disk to a destination that records the progress, so an interrupted copy can be resumed. Several chunks are in
// flight at once, and each is checksummed from the read to the final comparison. Holes and zeros are not copied. It opens nothing itself,
// and knows neither formats nor networks.
package transfer

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// ChunkSize is the number of bytes that are copied, checksummed and compared at a time. It is the default object size of an RBD image.
const ChunkSize = 4 << 20

const (
	// chunksPerMark is how many chunks are written between two checkpoints (see Mark).
	chunksPerMark = 16
	// window is how many chunks are compared by one call.
	window = 16
	// defaultWorkers is the number of chunks in flight.
	defaultWorkers = 6
)

// Sum is a chunk's SHA-256.
type Sum [sha256.Size]byte

// Chunk is a non-zero range of the disk. It is aligned to ChunkSize and has that length, except at the end of the disk.
type Chunk struct {
	Offset int64
	Length int
	Sum    Sum
}

// Mark is a checkpoint: the destination has all data before UpTo, and Digest covers those chunks. The zero Mark means that nothing was
// copied.
type Mark struct {
	UpTo   int64  `json:"up_to"`
	Digest string `json:"digest"`
}

// Place is the destination of a copy. It must read as zeros where nothing was written. Write and Compare are called concurrently. A failed
// write is repeated before a Mark includes it.
type Place interface {
	// Write stores a chunk. After a successful return, the caller may reuse data.
	Write(ctx context.Context, c Chunk, data []byte) error
	// Keep makes the written data durable, and then stores the mark. All chunks before the mark have been written.
	Keep(ctx context.Context, m Mark) error
	// Compare reads back a range, and checks that it has the given chunks and zeros elsewhere.
	Compare(ctx context.Context, from, to int64, chunks []Chunk) error
}

// Room checks whether a destination has enough free space.
type Room interface {
	// Add reports a range of data. Ranges come in order, and are repeated if listing them was interrupted.
	Add(s content.Span)
	// Check is called after all ranges were added, before anything is written.
	Check() error
}

// Progress receives the progress of a copy, in bytes read, written and compared.
type Progress func(done, total int64)

// Copier copies a disk. It remembers the checksums of chunks, so a later Run does not read them again. Run must not be called concurrently.
type Copier struct {
	From     content.Disk
	Workers  int      // chunks in flight; 0: six
	Progress Progress // may be nil; never called concurrently
	Room     Room     // nil: no check
	// Again is an optional reader that replaces From for rereading the data before the mark. It can be the destination itself, if the
	// destination is faster to read and the source never changes.
	Again io.ReaderAt

	offsets []int64 // offsets of the chunks that may contain data
	sums    []*Sum  // each chunk's checksum; nil if not known yet
	zero    []bool  // whether each chunk turned out to be all zeros

	mu    sync.Mutex
	done  int64
	spare sync.Pool
}

// Run resumes from a mark, and returns the mark for the whole disk after comparing everything. It returns fault.Precondition if the data
// before the mark differs from the source.
func (c *Copier) Run(ctx context.Context, to Place, since Mark) (Mark, error) {
	if err := c.list(); err != nil {
		return Mark{}, err
	}
	if c.Room != nil {
		if err := c.Room.Check(); err != nil {
			return Mark{}, err
		}
	}
	first, _ := slices.BinarySearch(c.offsets, since.UpTo)
	c.done = 0
	digest, err := c.checksumCopied(ctx, first, since)
	if err != nil {
		return Mark{}, err
	}
	if err := c.write(ctx, to, first, &digest); err != nil {
		return Mark{}, err
	}
	whole := Mark{UpTo: c.From.Size(), Digest: digest.String()}
	if err := to.Keep(ctx, whole); err != nil {
		return Mark{}, fmt.Errorf("save the progress of the copy: %w", err)
	}
	return whole, c.compare(ctx, to)
}

// list finds the chunks. Later calls do nothing.
func (c *Copier) list() error {
	if c.sums != nil {
		return nil
	}
	next := int64(0)
	err := content.Each(c.From, func(s content.Span) error {
		if s.Kind != content.Data {
			return nil
		}
		if c.Room != nil {
			c.Room.Add(s)
		}
		for off := max(next, s.Offset/ChunkSize*ChunkSize); off < s.End(); off += ChunkSize {
			c.offsets = append(c.offsets, off)
			next = off + ChunkSize
		}
		return nil
	})
	if err != nil {
		c.offsets = nil
		return err
	}
	c.sums, c.zero = make([]*Sum, len(c.offsets)), make([]bool, len(c.offsets))
	return nil
}

func (c *Copier) length(i int) int { return int(min(ChunkSize, c.From.Size()-c.offsets[i])) }

func (c *Copier) chunk(i int) Chunk { return Chunk{c.offsets[i], c.length(i), *c.sums[i]} }

// read returns a chunk's data and records its checksum. The caller should pass the buffer to releaseBuffer when it is done with the data.
func (c *Copier) read(from io.ReaderAt, i int) ([]byte, error) {
	p, ok := c.spare.Get().([]byte)
	if !ok {
		p = make([]byte, ChunkSize)
	}
	p = p[:c.length(i)]
	if n, err := from.ReadAt(p, c.offsets[i]); n < len(p) {
		return nil, fmt.Errorf("read the data at offset %d: %w", c.offsets[i], err)
	}
	sum := Sum(sha256.Sum256(p))
	c.sums[i], c.zero[i] = &sum, content.IsZero(p)
	return p, nil
}

func (c *Copier) releaseBuffer(p []byte) { c.spare.Put(p[:ChunkSize]) } //nolint:staticcheck // SA6002: allocating 24 bytes per 4 MiB is negligible

// checksumCopied checksums the data that was copied earlier, and returns its digest.
func (c *Copier) checksumCopied(ctx context.Context, first int, since Mark) (digest, error) {
	var d digest
	from := c.Again
	if from == nil {
		from = c.From
	}
	err := c.each(ctx, 0, first, func(_ context.Context, i int) error {
		if c.sums[i] != nil {
			return nil
		}
		p, err := c.read(from, i)
		if err == nil {
			c.releaseBuffer(p)
		}
		return err
	}, func(i int) error {
		d.add(c, i)
		c.reportProgress(i, 2)
		return nil
	})
	if err == nil && since.UpTo > 0 && d.String() != since.Digest {
		err = fault.New(fault.Precondition, "the first %d bytes differ from the earlier copy: the source or the partial copy has changed",
			since.UpTo)
	}
	return d, err
}

// write copies the chunks, starting at the index `first`.
func (c *Copier) write(ctx context.Context, to Place, first int, d *digest) error {
	return c.each(ctx, first, len(c.offsets), func(ctx context.Context, i int) error {
		p, err := c.read(c.From, i)
		if err != nil {
			return err
		}
		if !c.zero[i] {
			if err := to.Write(ctx, c.chunk(i), p); err != nil {
				return fmt.Errorf("write the data at offset %d: %w", c.offsets[i], err)
			}
		}
		c.releaseBuffer(p)
		return nil
	}, func(i int) error {
		d.add(c, i)
		c.reportProgress(i, 2)
		if (i+1)%chunksPerMark != 0 {
			return nil
		}
		if err := to.Keep(ctx, Mark{UpTo: c.offsets[i] + int64(c.length(i)), Digest: d.String()}); err != nil {
			return fmt.Errorf("save the progress of the copy: %w", err)
		}
		return nil
	})
}

// compare makes the destination read back the whole disk.
func (c *Copier) compare(ctx context.Context, to Place) error {
	windows := max(1, (len(c.offsets)+window-1)/window)
	return c.each(ctx, 0, windows, func(ctx context.Context, w int) error {
		begin, end := w*window, min((w+1)*window, len(c.offsets))
		from, upTo := int64(0), c.From.Size()
		if w > 0 {
			from = c.offsets[begin]
		}
		if end < len(c.offsets) {
			upTo = c.offsets[end]
		}
		var chunks []Chunk
		for i := begin; i < end; i++ {
			if !c.zero[i] {
				chunks = append(chunks, c.chunk(i))
			}
		}
		if err := to.Compare(ctx, from, upTo, chunks); err != nil {
			return fmt.Errorf("verify the written data: %w", err)
		}
		return nil
	}, func(w int) error {
		for i := w * window; i < min((w+1)*window, len(c.offsets)); i++ {
			c.reportProgress(i, 1)
		}
		return nil
	})
}

// reportProgress adds a chunk to the progress. Writing counts as two thirds of the work.
func (c *Copier) reportProgress(i int, parts int64) {
	c.done += parts * int64(c.length(i))
	if c.Progress == nil {
		return
	}
	total := int64(0)
	if n := len(c.offsets); n > 0 {
		total = 3 * (int64(n-1)*ChunkSize + int64(c.length(n-1)))
	}
	c.Progress(c.done, total)
}

// digest is a hash chain over the chunks, in disk order.
type digest struct{ state Sum }

func (d *digest) add(c *Copier, i int) {
	if c.zero[i] {
		return
	}
	h := sha256.New()
	h.Write(d.state[:])
	_ = binary.Write(h, binary.BigEndian, c.offsets[i]) // writing to a hash never fails
	h.Write(c.sums[i][:])
	d.state = Sum(h.Sum(nil))
}

func (d *digest) String() string { return hex.EncodeToString(d.state[:]) }

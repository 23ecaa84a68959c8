package treecopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/semaphore"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

const (
	// maxChunk is the size of an object in Ceph's default layout.
	maxChunk = 4 << 20
	// bufferMemory limits the data in flight. libcephfs has a second copy of it.
	bufferMemory = 6 * maxChunk
	// holeSize is the unit in which zeros are left out. CephFS does not report where a file's holes are.
	holeSize = 16 << 10
)

// Buffers is the memory for data that all copies of a process share. They get it in the order of their requests.
type Buffers struct {
	free   *semaphore.Weighted
	chunks sync.Pool
}

// NewBuffers allocates nothing yet.
func NewBuffers() *Buffers {
	return &Buffers{free: semaphore.NewWeighted(bufferMemory), chunks: sync.Pool{New: func() any { return new([maxChunk]byte) }}}
}

func (b *Buffers) get(ctx context.Context, length uint64) ([]byte, error) {
	if err := b.free.Acquire(ctx, int64(length)); err != nil {
		return nil, err
	}
	if length == maxChunk {
		chunk, _ := b.chunks.Get().(*[maxChunk]byte)
		return chunk[:], nil
	}
	return make([]byte, length), nil
}

func (b *Buffers) put(data []byte) {
	if len(data) == maxChunk {
		b.chunks.Put((*[maxChunk]byte)(data))
	}
	b.free.Release(int64(len(data)))
}

// copyData copies a regular file's content, in several chunks at a time.
func (c *copier) copyData(ctx context.Context, from file, to libcephfs.Inode) (err error) {
	size, unit := from.stat.Size, uint64(from.layout.StripeUnit)
	target, err := to.Open(os.O_WRONLY)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, target.Close()) }()
	if err := to.SetSize(size); err != nil { // the file may end with a hole
		return err
	}
	chunks, ctx := errgroup.WithContext(ctx)
	for offset := uint64(0); offset < size && err == nil; {
		start, length := offset, min(maxChunk, size-offset, unit-offset%unit)
		var data []byte
		if data, err = c.buffers.get(ctx, length); err == nil {
			chunks.Go(func() error {
				defer c.buffers.put(data)
				defer c.progress.Bytes.Add(int64(length))
				return copyChunk(ctx, from.data, target, data, start)
			})
		}
		offset += length
	}
	return cmp.Or(chunks.Wait(), err)
}

func copyChunk(ctx context.Context, source, target *libcephfs.File, data []byte, offset uint64) error {
	if err := untilAnswered(ctx, func() error { return source.Read(data, offset) }); err != nil {
		return err
	}
	for start := 0; start < len(data); start += holeSize {
		end := start
		for end < len(data) && !isZero(data[end:min(end+holeSize, len(data))]) {
			end = min(end+holeSize, len(data))
		}
		if end > start {
			if err := untilAnswered(ctx, func() error { return target.Write(data[start:end], offset+uint64(start)) }); err != nil {
				return err
			}
		}
		start = end
	}
	return nil
}

// isZero compares each byte with the next one.
func isZero(data []byte) bool { return data[0] == 0 && bytes.Equal(data[1:], data[:len(data)-1]) }

// untilAnswered outlasts the connection's timeout for OSDs, so that the failure of an OSD does not restart a copy that has run for hours.
func untilAnswered(ctx context.Context, call func() error) error {
	for {
		if err := call(); !errors.Is(err, syscall.ETIMEDOUT) || ctx.Err() != nil {
			return err
		}
	}
}

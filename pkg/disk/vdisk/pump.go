package vdisk

import (
	"context"
	"fmt"
	"runtime"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
)

// job is a chunk in progress. Any worker reads and packs it, and it is written in disk order.
type job struct {
	off    int64
	length int
	buffer []byte
	pieces []content.Piece
	packed chan error
}

// pump passes all chunks that may contain data to a writer. It uses a few chunks of memory per processor.
func pump(ctx context.Context, from content.Disk, w writer, progress Progress) error {
	workers := 2 * max(2, runtime.GOMAXPROCS(0)) // two chunks may wait for one compressed cluster of 2 MiB
	group, ctx := errgroup.WithContext(ctx)
	free := make(chan *job, workers+2)
	for range cap(free) {
		free <- &job{buffer: make([]byte, chunk), packed: make(chan error, 1)}
	}
	todo, inOrder := make(chan *job), make(chan *job, cap(free))
	group.Go(func() error {
		defer close(todo)
		defer close(inOrder)
		return chunks(cancellable{from, ctx.Err}, func(off int64, length int) error {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case j := <-free:
				j.off, j.length = off, length
				inOrder <- j // never blocks: the channel has room for all jobs
				select {
				case todo <- j:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return nil
		})
	})
	for range workers {
		group.Go(func() error {
			for j := range todo {
				j.packed <- j.fill(from, w)
			}
			return nil
		})
	}
	group.Go(func() error { return put(ctx, inOrder, free, w, from.Size(), progress) })
	return group.Wait()
}

// cancellable allows the walk over a large empty disk to be cancelled, even though such a walk yields no chunk for a long time.
type cancellable struct {
	content.Disk
	err func() error
}

// Span implements content.Disk.
func (c cancellable) Span(off int64) (content.Span, error) {
	if err := c.err(); err != nil {
		return content.Span{}, err
	}
	return c.Disk.Span(off)
}

// put passes packed chunks to the writer.
func put(ctx context.Context, inOrder <-chan *job, free chan<- *job, w writer, total int64, progress Progress) error {
	for j := range inOrder {
		select {
		case err := <-j.packed:
			if err != nil {
				return err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if err := w.Put(j.off, j.pieces); err != nil {
			return fmt.Errorf("write the data at offset %d: %w", j.off, err)
		}
		if progress != nil {
			progress(j.off+int64(j.length), total)
		}
		free <- j // never blocks: the channel has room for all jobs
	}
	return ctx.Err()
}

// chunks calls fn for each chunk that is not all holes and zeros, in the order of the disk.
func chunks(from content.Disk, fn func(off int64, length int) error) error {
	size, next := from.Size(), int64(0)
	return content.Each(from, func(s content.Span) error {
		if s.Kind != content.Data {
			return nil
		}
		for off := max(next, s.Offset/chunk*chunk); off < s.End(); off += chunk {
			if err := fn(off, int(min(chunk, size-off))); err != nil {
				return err
			}
			next = off + chunk
		}
		return nil
	})
}

func (j *job) fill(from content.Disk, w writer) error {
	p := j.buffer[:j.length]
	if n, err := from.ReadAt(p, j.off); n < len(p) {
		return fmt.Errorf("read the data at offset %d: %w", j.off, err)
	}
	j.pieces = w.Pack(p, j.pieces[:0])
	return nil
}

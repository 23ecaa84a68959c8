package bucket

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
)

// mounted is the stage that needs no space: a FUSE file system, which downloads an object when restic reads it.
type mounted struct{ *saver }

func (m mounted) show(ctx context.Context, run func() (restic.Summary, error)) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	d := &downloads{tree: newTree(m.objects), open: map[uint64]*download{}, fail: fail}
	d.start = func(o *object, to io.Writer) error { return m.copy(ctx, o, to) }
	server, err := mount(d, m.dataDir())
	if err != nil {
		return fmt.Errorf("mount the bucket with FUSE: %w", err)
	}
	var serving sync.WaitGroup
	serving.Go(server.Serve)
	summary, err := run()
	if err == nil && (summary.Files != d.files || d.finished.Load() != d.wanted) {
		err = errMisread
	}
	failure := context.Cause(ctx)
	fail(nil)
	d.close()
	stuck := unmount(m.dataDir())
	if stuck == nil {
		serving.Wait()
	}
	return errors.Join(cmp.Or(failure, err), stuck)
}

// restic reads only two files at once, so the small objects that it will want next are downloaded in advance.
const (
	readAhead   = 4 * workers
	smallObject = 1 << 20
)

// downloads serves the data of a tree's files.
type downloads struct {
	*tree

	start func(*object, io.Writer) error
	fail  func(error)
	// finished counts the wanted objects that restic has read to their end.
	finished atomic.Int64

	mu       sync.Mutex
	open     map[uint64]*download // by node
	ahead    uint64               // the last node that was considered for reading ahead
	isClosed bool
	running  sync.WaitGroup
}

// download is one object on its way to restic.
type download struct {
	pipe   *io.PipeReader
	isRead atomic.Bool

	mu     sync.Mutex
	offset uint64
}

// launch needs mu.
func (d *downloads) launch(id uint64) {
	out, in := io.Pipe()
	d.open[id] = &download{pipe: out}
	d.running.Go(func() {
		buffer := &headBuffer{rest: in}
		err := d.start(d.nodes[id].object, buffer)
		if err != nil {
			d.fail(err) // restic may take a broken download for the end of a file
		} else {
			err = buffer.flush()
		}
		_ = in.CloseWithError(err)
	})
}

// headBuffer takes a small object whole, so that its connection becomes free.
type headBuffer struct {
	head bytes.Buffer
	rest io.Writer
}

func (b *headBuffer) Write(p []byte) (int, error) {
	b.head.Write(p)
	if b.head.Len() > smallObject {
		return len(p), b.flush()
	}
	return len(p), nil
}

func (b *headBuffer) flush() error {
	_, err := b.head.WriteTo(b.rest)
	return err
}

// Open lets reads bypass the kernel's cache, which would cut an object that has grown to its listed size.
func (d *downloads) Open(_ <-chan struct{}, _ *fuse.OpenIn, out *fuse.OpenOut) fuse.Status {
	out.OpenFlags = fuse.FOPEN_DIRECT_IO | fuse.FOPEN_NOFLUSH
	return fuse.OK
}

// downloadOf returns nil after the backup.
func (d *downloads) downloadOf(id uint64) *download {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isClosed {
		return nil
	}
	if d.open[id] == nil {
		d.launch(id)
	}
	for d.ahead = max(d.ahead, id); len(d.open) < readAhead && d.ahead+1 < uint64(len(d.nodes)); {
		if d.ahead++; d.nodes[d.ahead].isWanted && d.nodes[d.ahead].size <= smallObject {
			d.launch(d.ahead)
		}
	}
	return d.open[id]
}

func (d *downloads) Read(_ <-chan struct{}, in *fuse.ReadIn, buffer []byte) (fuse.ReadResult, fuse.Status) {
	from := d.downloadOf(in.NodeId)
	if from == nil {
		return nil, fuse.EIO
	}
	from.mu.Lock()
	defer from.mu.Unlock()
	n, err := io.ReadFull(from.pipe, buffer[:min(len(buffer), int(in.Size))])
	isEnd := err == io.EOF || err == io.ErrUnexpectedEOF
	if in.Offset != from.offset || err != nil && !isEnd {
		return nil, fuse.EIO
	}
	from.offset += uint64(n)
	if isEnd && !from.isRead.Swap(true) && d.nodes[in.NodeId].isWanted {
		d.finished.Add(1)
	}
	return fuse.ReadResultData(buffer[:n]), fuse.OK
}

func (d *downloads) Release(_ <-chan struct{}, in *fuse.ReleaseIn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if from := d.open[in.NodeId]; from != nil && from.isRead.Load() {
		delete(d.open, in.NodeId)
	}
}

func (d *downloads) close() {
	d.mu.Lock()
	d.isClosed = true
	for _, from := range d.open {
		_ = from.pipe.Close()
	}
	d.mu.Unlock()
	d.running.Wait()
}

package rbdcopy

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// writer applies frames that do not overlap, concurrently.
type writer struct {
	image  ceph.OpenImage
	free   buffers
	writes sync.WaitGroup

	mu     sync.Mutex
	failed error
}

func (v *Volume) openWriter(ctx context.Context) (*writer, error) {
	if !v.IsCopy {
		return nil, content.ErrNotACopy
	}
	image, err := v.Images.Open(ctx, v.Image, "")
	return &writer{image: image, free: newBuffers()}, err
}

func (w *writer) err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// flush waits until all frames are on the OSDs.
func (w *writer) flush() error {
	w.writes.Wait()
	return w.err()
}

func (w *writer) close() error { return errors.Join(w.flush(), w.image.Close()) }

// put starts to apply a frame. The write is not cancelled with ctx, so that flush knows its outcome; Ceph's timeouts limit it.
func (w *writer) put(ctx context.Context, f Frame) error {
	buffer, err := w.free.take(ctx, int(f.Length))
	if err = cmp.Or(err, w.err()); err != nil {
		return err
	}
	copy(buffer, f.Payload)
	w.writes.Go(func() {
		err := w.apply(context.WithoutCancel(ctx), f, buffer)
		w.mu.Lock()
		w.failed = cmp.Or(w.failed, err)
		w.mu.Unlock()
		w.free <- buffer
	})
	return nil
}

func (w *writer) apply(ctx context.Context, f Frame, buffer []byte) error {
	if f.Kind == Zero {
		if err := w.image.Discard(ctx, f.Offset, len(buffer)); err != nil {
			return err
		}
		if err := w.image.ReadAt(ctx, buffer, f.Offset); err != nil || isZero(buffer) {
			return err
		}
		clear(buffer)
	}
	return w.image.WriteAt(ctx, buffer, f.Offset)
}

// Revert implements content.Volume.
func (v *Volume) Revert(ctx context.Context, snapshot string) (storage.Bytes, error) {
	return 0, v.revert(ctx, snapshot)
}

func (v *Volume) revert(ctx context.Context, snapshot string) (err error) {
	var from ceph.OpenImage
	if snapshot != "" {
		if from, err = v.Images.Open(ctx, v.Image, snapshot); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, from.Close()) }()
	}
	w, err := v.openWriter(ctx)
	if err != nil {
		return err
	}
	err = v.readChanged(ctx, content.Span{Since: snapshot}, 0, from, func(f Frame) error { return w.put(ctx, f) })
	return cmp.Or(err, w.close())
}

const checkpointInterval = 3 * time.Second

// Receive implements content.Volume.
func (v *Volume) Receive(ctx context.Context, t content.Transfer) (content.Summary, error) {
	return content.Summary{}, v.receive(ctx, t)
}

func (v *Volume) receive(ctx context.Context, t content.Transfer) (err error) {
	w, err := v.openWriter(ctx)
	if err != nil {
		return err
	}
	reached, saved := t.From, time.Now()
	defer func() {
		if failed := w.close(); failed != nil {
			err = cmp.Or(err, failed)
		} else {
			err = cmp.Or(err, t.Checkpoint(reached))
		}
	}()
	for in := NewFrameReader(t.In, t.From, t.Size); ; {
		f, err := in.Next()
		switch {
		case err != nil || f.Kind == End:
			return err
		case f.Kind == Sample:
			if err := w.compare(ctx, f); err != nil {
				return err
			}
			continue
		case f.Kind == Data:
			if err := t.Charge(content.Cost(f.Offset, uint64(f.Length))); err != nil {
				return err
			}
		}
		if err := w.put(ctx, f); err != nil {
			return err
		}
		reached = f.End()
		if time.Since(saved) > checkpointInterval {
			if err := w.flush(); err != nil {
				return err
			}
			if err := t.Checkpoint(reached); err != nil {
				return err
			}
			saved = time.Now()
		}
	}
}

func (w *writer) compare(ctx context.Context, sample Frame) error {
	if err := w.flush(); err != nil {
		return err
	}
	sum, err := checksum(ctx, w.image, sample.Offset, sample.Length)
	if err == nil && !bytes.Equal(sum, sample.Payload) {
		return content.ErrDiffers
	}
	return err
}

package mirror

import (
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

const (
	// quietAfter is how long the status shows the progress of a transfer that moves no data.
	quietAfter = 30 * time.Second
	// stallTimeout limits a write that the peer does not read. A dead link is noticed sooner, by its pings.
	stallTimeout = 10 * time.Minute
)

// activity counts the bytes of a transfer.
type activity struct {
	bytes     atomic.Int64
	isWriting atomic.Bool
}

type countedReader struct {
	io.Reader

	activity *activity
}

func (r countedReader) Read(into []byte) (int, error) {
	n, err := r.Reader.Read(into)
	r.activity.bytes.Add(int64(n))
	return n, err
}

// watch records when a transfer has last moved data, and cancels one whose write has stalled.
func (j *job) watch(ctx context.Context) (_ context.Context, _ *activity, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	a, key := &activity{}, j.m.key()
	var watcher sync.WaitGroup
	watcher.Go(func() {
		counted, moved := int64(0), time.Now()
		for wait.For(ctx, quietAfter/6) {
			now := a.bytes.Load()
			if now != counted {
				_, _ = j.edit(ctx, key, func(m *mirror) error { // only for the status
					m.Moved = j.Now().UTC()
					return nil
				})
			}
			if now != counted || !a.isWriting.Load() {
				counted, moved = now, time.Now()
			} else if time.Since(moved) > stallTimeout {
				cancel(fault.New(fault.Unavailable, "it has accepted no data for %s", stallTimeout))
			}
		}
	})
	return ctx, a, func() { cancel(nil); watcher.Wait() }
}

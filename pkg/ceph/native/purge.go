package native

import (
	"context"
	"errors"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

const (
	// purgeInterval limits how often Purge mounts to search for the subvolumes that other processes have removed.
	purgeInterval = 5 * time.Minute
	sweepInterval = time.Hour
	// purgeWait is how long Purge waits for the purge, which continues in the background.
	purgeWait = 20 * time.Second
)

// schedule is the time at which a chore last started.
type schedule struct {
	mu   sync.Mutex
	last time.Time
}

// start reports whether the chore is due.
func (s *schedule) start(interval time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.last) < interval {
		return false
	}
	s.last = time.Now()
	return true
}

// request makes the chore due.
func (s *schedule) request() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = time.Time{}
}

func (s *subvolumes) Purge(ctx context.Context) (bool, error) {
	mounts := s.mounts()
	if mounts == nil || mounts.isPurging.Load() || !mounts.purge.start(purgeInterval) {
		return mounts != nil && mounts.isPurging.Load(), nil
	}
	waiting, cancel := context.WithTimeout(ctx, purgeWait)
	defer cancel()
	more, err := call(waiting, s.cluster, "purge the removed subvolumes of "+s.filesystem, func() (bool, error) {
		if !mounts.isPurging.CompareAndSwap(false, true) {
			mounts.purge.request()
			return true, nil
		}
		defer mounts.isPurging.Store(false)
		ctx, stop := s.cluster.dialer.untilClosed(context.WithoutCancel(ctx))
		defer stop()
		more, err := s.purgeNow(ctx, mounts)
		if more || err != nil {
			mounts.purge.request()
		}
		return more, err
	})
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return true, nil
	}
	return more, err
}

func (s *subvolumes) purgeNow(ctx context.Context, mounts *volumeMounts) (more bool, err error) {
	m, err := mounts.acquire(s)
	if err != nil {
		return !errors.Is(err, fault.Denied) && !errors.Is(err, fault.NotFound), nil
	}
	defer mounts.release(m)
	more, err = subvolumedir.Purge(ctx, m.root)
	if mounts.sweep.start(sweepInterval) {
		retired, sweepErr := subvolumedir.Sweep(ctx, m.root)
		err = errors.Join(err, sweepErr)
		for _, r := range retired {
			err = errors.Join(err, (&subvolumes{s.cluster, s.filesystem, r.Group}).finishRetired(ctx, r.Name))
		}
	}
	if errno(err) == syscall.ESHUTDOWN { // without the number, which would condemn the shared connection
		err = fault.New(fault.Unavailable, "the MDS has evicted the client: %v", err)
		mounts.fail(m, err)
	}
	return more, err
}

// untilClosed returns a context that is done when the Dialer closes.
func (d *Dialer) untilClosed(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	d.calls.Go(func() {
		select {
		case <-d.closeCh:
			cancel()
		case <-ctx.Done():
		}
	})
	return ctx, cancel
}

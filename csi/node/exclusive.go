package node

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// errorGracePeriod is how long exclusive waits for the work function to return its own error after the context is done.
const errorGracePeriod = 100 * time.Millisecond

// exclusive runs work under the volume's lock. The work can hang uninterruptibly in the kernel, because umount(2) and closing a block
// device write back dirty pages. So it runs in its own goroutine, and exclusive returns when ctx is done. The volume stays locked until the
// work finishes; later calls wait, and time out in the same way.
func (s *Server) exclusive(ctx context.Context, volume string, work func() error) error {
	unlock, err := s.locks.Lock(ctx, volume)
	if errors.Is(err, context.DeadlineExceeded) {
		return fault.New(fault.Unavailable, "another call for this volume is still in progress on this node; retry later. "+
			"If the cluster is not responding (check `ceph status` and the network), that call will resume once the cluster is back: %v", err)
	}
	if err != nil {
		return err
	}
	done := make(chan error, 1)
	s.work.Go(func() {
		defer unlock()
		done <- work()
	})
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(errorGracePeriod):
		return fault.New(fault.Unavailable,
			"the operation is still running in the background; retry later. Either a large file system is being checked or grown (see the node "+
				"service's log), or the cluster is not accepting pending writes (check `ceph status` and the network): %v", ctx.Err())
	}
}

// Wait returns when all work has finished, including work that its callers abandoned. The server must not be called after Wait.
func (s *Server) Wait() { s.work.Wait() }

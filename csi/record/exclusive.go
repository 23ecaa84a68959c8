package record

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	// exclusiveTimeout is how long to wait for another controller. It is longer than the lease that a dead controller leaves behind.
	exclusiveTimeout       = leaseTTL + 5*time.Second
	exclusiveRetryInterval = 500 * time.Millisecond
)

// Work identifies a task that only one controller at a time may do. The task is guarded by the lease called Name on the RADOS object called
// Object. The object must already exist, because a full cluster cannot create objects but must still be able to delete volumes.
type Work struct {
	Objects      ceph.Objects
	Object, Name string
	Owner        string // describes the caller in messages
}

// Alone runs the work function while no other controller is running the same task. If another controller stays busy for longer than a
// lease's duration, Alone returns false without running work. The error is fault.NotFound if the object is missing. The context passed to
// work is cancelled if the lease is lost. A controller whose lease expired is evicted (see Evict) before another controller starts.
func Alone(ctx context.Context, c ceph.Cluster, w Work, work func(context.Context) error) (ran bool, err error) {
	lease := ceph.Lease{Name: w.Name, Cookie: rand.Text(), Description: w.Owner, TTL: leaseTTL}
	waiting, cancel := context.WithTimeout(ctx, exclusiveTimeout)
	defer cancel()
	err = wait.Until(waiting, exclusiveRetryInterval, func() (bool, error) {
		err := takeOver(waiting, w.Objects, w.Object, lease, func(ctx context.Context, client ceph.ClientAddress) error {
			return Evict(ctx, c, client)
		})
		if errors.Is(err, fault.Busy) {
			return false, nil
		}
		return err == nil, err
	})
	switch {
	case errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil:
		return false, nil
	case err != nil:
		return false, fmt.Errorf("acquire the lock %s on %s: %w", w.Name, w.Object, err)
	}
	kept, keeper := ceph.Keep(ctx, w.Objects, w.Object, lease)
	err = work(kept)
	if lost := keeper.Lost(); err != nil && lost != nil {
		err = errors.Join(lost, err)
	}
	keeper.Release(ctx, false)
	return true, err
}

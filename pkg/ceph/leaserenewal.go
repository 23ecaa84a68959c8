package ceph

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// releaseTimeout is the timeout for releasing a lease. A lease that is not released expires.
const releaseTimeout = 5 * time.Second

// Keeper renews a lease in the background while the caller holds it.
type Keeper struct {
	objects Objects
	name    string
	lease   Lease
	stop    context.CancelFunc
	renewal sync.WaitGroup

	cancelWork context.CancelCauseFunc // cancels the work's context

	mu       sync.Mutex
	lost     error
	ending   bool  // set by the Last method
	renewErr error // the error of a renewal that failed during Last
}

// Keep renews the lease that the caller has just taken on the named object, until Release is called. The returned context is cancelled when
// the lease is lost, and the work must then stop. An expired lease counts as lost even if it is free now, because another client may have
// held it in between.
func Keep(ctx context.Context, objects Objects, name string, lease Lease) (context.Context, *Keeper) {
	work, end := context.WithCancelCause(ctx)
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	k := &Keeper{objects: objects, name: name, lease: lease, stop: stop, cancelWork: end}
	k.renewal.Go(func() { k.renew(renewing) })
	return work, k
}

func (k *Keeper) renew(ctx context.Context) {
	ticker := time.NewTicker(k.lease.TTL / 3)
	defer ticker.Stop()
	renewed := time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		asked := time.Now()
		err := k.objects.Renew(ctx, k.name, k.lease)
		switch {
		case err == nil:
			renewed = asked
		case ctx.Err() != nil:
			return
		case errors.Is(err, fault.Aborted), time.Since(renewed) > k.lease.TTL:
			k.lose(fault.As(fault.Aborted, fmt.Errorf("the lease on %s was lost: %w", k.name, err)))
			return
		}
	}
}

// Last runs a write that also releases the lease. A concurrent renewal may arrive just after that write, and fail because the lease is
// gone. Last ignores such a failure if the write succeeds.
func (k *Keeper) Last(write func() error) error {
	k.mu.Lock()
	k.ending = true
	k.mu.Unlock()
	err := write()
	if err != nil {
		k.mu.Lock()
		k.ending = false
		missed := k.renewErr
		k.mu.Unlock()
		if missed != nil {
			k.lose(missed)
		}
	}
	return err
}

func (k *Keeper) lose(err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.ending {
		k.renewErr = err
		return
	}
	k.lost = err
	k.cancelWork(err)
}

// Lost returns why the lease was lost, or nil while it is held.
func (k *Keeper) Lost() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.lost
}

// Release stops the renewal and releases the lease, even if ctx is done. Pass true if the object was removed, because its lease no longer
// exists then.
func (k *Keeper) Release(ctx context.Context, gone bool) {
	k.stop()
	k.renewal.Wait()
	k.cancelWork(nil)
	if gone || k.Lost() != nil {
		return
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	_ = k.objects.Unlock(ending, k.name, k.lease) // if the release fails, the lease expires
}

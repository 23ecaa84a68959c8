package ceph

import "context"

// WithLease runs work while it renews a lease that the caller has taken, and then releases the lease. If the lease is lost, work's context
// is cancelled, and the loss replaces work's error.
func WithLease(ctx context.Context, objects Objects, name string, lease Lease, work func(context.Context) error) error {
	held, keeper := Keep(ctx, objects, name, lease)
	defer keeper.Release(ctx, false)
	err := work(held)
	if err != nil && keeper.Lost() != nil {
		return keeper.Lost()
	}
	return err
}

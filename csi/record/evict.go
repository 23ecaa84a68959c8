package record

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// evictionDuration is how long a controller that lost its lease stays on the blocklist. It must be longer than any stall of a process.
// Entries must expire eventually, because each crash adds one.
const evictionDuration = 24 * time.Hour

// Evict blocklists a controller whose lease expired, so that none of its operations can reach an image, even if they were already sent. The
// controller may not be dead, but only stalled inside a librbd call, and librbd does not check leases. For example, a late first write
// would create an object map for an image that has been removed. An evicted controller reconnects with a new client.
//
// Evict returns no error if the Ceph user lacks the caps to blocklist. In that case, the stalled controller's operations can still arrive,
// and only the order in which controllers do their steps limits the harm.
func Evict(ctx context.Context, c ceph.Cluster, client ceph.ClientAddress) error {
	self, err := c.Self(ctx)
	if err != nil || self == client { // a controller never evicts itself, even if it did not renew its lease in time
		return err
	}
	err = c.Fence(ctx, client, evictionDuration)
	if errors.Is(err, fault.Denied) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("blocklist the CSI controller whose lock expired: %w", err)
	}
	pools, err := c.Pools(ctx)
	if err != nil {
		return err
	}
	for _, p := range pools {
		if !p.MayHoldImages() {
			continue
		}
		if err := c.Barrier(ctx, p.Name); err != nil && !errors.Is(err, fault.Denied) {
			return err
		}
	}
	return nil
}

// evictor fences a client whose lease expired, before another one takes over.
type evictor func(context.Context, ceph.ClientAddress) error

// takeOver takes the lease on an object. If the last holder's lease expired, it evicts that holder first. The error is fault.Busy while
// another client holds the lease.
func takeOver(ctx context.Context, objects ceph.Objects, key string, lease ceph.Lease, evict evictor) error {
	if evict == nil {
		return objects.Lock(ctx, key, lease)
	}
	lapsed, err := objects.LockAfter(ctx, key, lease, "")
	for err == nil && lapsed != "" {
		if err := evict(ctx, lapsed); err != nil {
			return err
		}
		lapsed, err = objects.LockAfter(ctx, key, lease, lapsed)
	}
	return err
}

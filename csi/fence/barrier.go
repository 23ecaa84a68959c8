package fence

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// AwaitImage returns when the OSDs of an image's pool and of its data pool know all fences.
func AwaitImage(ctx context.Context, c ceph.Cluster, pool, namespace, image string) error {
	pools, err := c.Pools(ctx)
	if err != nil {
		return err
	}
	info, err := c.Images(pool, namespace).Info(ctx, image)
	if errors.Is(err, fault.NotFound) { // no client can write to it
		return nil
	}
	for i := 0; i < len(pools) && err == nil; i++ {
		if pools[i].Name == pool || pools[i].ID == info.DataPool {
			err = c.Barrier(ctx, pools[i].Name)
		}
	}
	return err
}

package rbd

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Locate returns "", because an image has no directory.
func (b *Backend) Locate(context.Context, clustermap.Site, *record.Record) (string, error) {
	return "", nil
}

// Allocated returns the image's allocated bytes, including those that it shares with its source.
func (b *Backend) Allocated(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Bytes, error) {
	images, err := images(ctx, site, r)
	if err != nil {
		return 0, err
	}
	var total storage.Bytes
	err = images.Diff(ctx, r.BackendName(), "", "", 0, 0, func(e ceph.Extent) error {
		if !e.Zero {
			total += storage.Bytes(e.Length)
		}
		return nil
	})
	return total, err
}

// Sparsify frees zeroed blocks. The OSD checks and frees each block in one operation, so a client that starts to write meanwhile loses
// nothing.
func (b *Backend) Sparsify(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Encryption != nil {
		return fault.New(fault.Unsupported, "volume %q is encrypted, so its zeroed blocks cannot be detected in the cluster; "+
			"mount it on a node whose kernel has rbd and dm-crypt, and reclaim the space there", r.Name)
	}
	images, err := images(ctx, site, r)
	if err != nil {
		return err
	}
	return withSharedImage(ctx, site, images, r.BackendName(), func() error { return images.Sparsify(ctx, r.BackendName()) })
}

// sharedCleanupTimeout bounds the cleanup in withSharedImage after the caller has given up.
const sharedCleanupTimeout = 10 * time.Second

// withSharedImage runs long work on an image that a node may use meanwhile. It records this controller's client in the image's metadata, so
// that nodes can ignore that watcher. An entry left by a dead controller is harmless, because no other client gets the same address.
func withSharedImage(ctx context.Context, site clustermap.Site, images ceph.Images, image string, work func() error) error {
	self, err := site.Cluster.Self(ctx)
	if err != nil {
		return err
	}
	if err := images.SetMetadata(ctx, image, map[string]string{volumeid.WorkedOn: volumeid.Worker(image, string(self))}); err != nil {
		return err
	}
	err = work()
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), sharedCleanupTimeout)
	defer cancel()
	// Clear the entry. This client may later open the image for an import, and nodes must then count it as a user.
	return errors.Join(err, images.SetMetadata(ending, image, map[string]string{volumeid.WorkedOn: ""}))
}

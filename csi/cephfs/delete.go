package cephfs

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Delete removes the subvolume, but retains its snapshots. It moves to the trash, even while clients have it mounted, and its space is
// freed in the background.
func (b *Backend) Delete(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.ReadOnly {
		return nil
	}
	if r.Foreign != nil {
		return b.deleteForeign(ctx, site, r)
	}
	if err := b.stopCopy(ctx, site, r); err != nil {
		return err
	}
	err := removeOrRetire(ctx, subvolumes(site, r), r.BackendName())
	if err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	return dropOwnSnapshot(ctx, site, r)
}

func removeOrRetire(ctx context.Context, list ceph.Subvolumes, name string) error {
	err := list.Remove(ctx, name)
	if errors.Is(err, fault.Busy) {
		err = list.Retire(ctx, name)
	}
	return err
}

// Flatten does nothing, because a CephFS clone shares no data with its source.
func (b *Backend) Flatten(context.Context, clustermap.Site, *record.Record, func(done, total uint64)) error {
	return nil
}

// Reap frees the space of removed subvolumes.
func (b *Backend) Reap(ctx context.Context, site clustermap.Site, _ func(context.Context, string) (bool, error)) (more bool, err error) {
	filesystems, err := site.Cluster.Filesystems(ctx)
	for _, fs := range filesystems {
		isLeft, purgeErr := site.Cluster.Subvolumes(fs.Name, site.Entry.SubvolumeGroup).Purge(ctx)
		more, err = more || isLeft, errors.Join(err, purgeErr)
	}
	return more, err
}

package cephfs

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Delete removes the subvolume, but retains its snapshots. Ceph moves it to the trash and frees its space in the background, even while
// clients have it mounted.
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

// Reap does nothing, because Ceph purges removed subvolumes itself.
func (b *Backend) Reap(context.Context, clustermap.Site, func(context.Context, string) (bool, error)) (bool, error) {
	return false, nil
}

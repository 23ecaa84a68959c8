package rbd

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
)

// markIfUnlocked must precede the snapshot, because the lock may be enabled in between.
func (s source) markIfUnlocked(ctx context.Context, snapshot *record.Record) error {
	hasLock, err := s.images.HasLock(ctx, s.name)
	if err == nil && !hasLock {
		snapshot.Context[volumeid.Unlocked] = "true"
	}
	return err
}

// EnableLock gives an image the feature exclusive-lock if it has snapshots, which may be the bases of backups and mirrors. It leaves an
// image that is open, because the kernel reads the features only when it maps it.
func (b *Backend) EnableLock(ctx context.Context, site clustermap.Site, volume *record.Record, before func() error) error {
	in, err := images(ctx, site, volume)
	if err != nil {
		return err
	}
	name := volume.BackendName()
	if hasLock, err := in.HasLock(ctx, name); err != nil || hasLock {
		return err
	}
	if n, err := in.SnapshotCount(ctx, name); err != nil || n == 0 {
		return err
	}
	if watchers, err := in.Watchers(ctx, name); err != nil || len(watchers) > 0 {
		return err
	}
	if err := before(); err != nil {
		return err
	}
	return in.EnableLock(ctx, name)
}

package controller

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// lockEnabler is a Backend whose snapshots are exact only under a lock; see volumeid.HasExactDiff.
type lockEnabler interface {
	// EnableLock calls before if it is about to change the image.
	EnableLock(ctx context.Context, site clustermap.Site, volume *record.Record, before func() error) error
}

// enableLock needs a volume that has at most one writer. It stores the mark first, because the volume's snapshots may be older than their
// own marks. A failure only makes backups and mirrors read more. Holdfast's drivers start when a take-over from Rook is final, so this
// never changes an image that Rook could get back.
func (cat *catalog) enableLock(ctx context.Context, site clustermap.Site, held *record.Held) {
	backend, ok := cat.Backend.(lockEnabler)
	if !ok || len(held.Record.Published) > 0 {
		return
	}
	err := backend.EnableLock(ctx, site, held.Record, func() error {
		cat.log(held.Record).Info("enabling the feature exclusive-lock, so that the differences between snapshots are exact")
		held.Record.Context[volumeid.LockedSince] = cat.Now().UTC().Format(time.RFC3339Nano)
		return held.Save(ctx)
	})
	if err != nil {
		cat.log(held.Record).Warn("cannot enable the feature exclusive-lock", logging.KeyError, err)
	}
}

// enableLockIfIdle serves a volume that is not published again. A raw one may have several writers next time.
func enableLockIfIdle(ctx context.Context, s *catalog, site clustermap.Site, snapshot *record.Record) {
	h, err := s.handle(snapshot.Origin.Handle)
	if err != nil || snapshot.Context[volumeid.Unlocked] == "" || snapshot.Block {
		return
	}
	if leased, volume, err := s.leaseRecord(ctx, site, record.KindVolume, h, false); err == nil {
		defer volume.Release(ctx)
		s.enableLock(leased, site, volume)
	}
}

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
	EnableLock(ctx context.Context, site clustermap.Site, volume *record.Record) (isEnabled bool, err error)
}

// enableLock needs the lease of a volume that has at most one writer. A failure only makes backups and mirrors read more. Holdfast's
// drivers start when a take-over from Rook is final, so this never changes an image that Rook could get back.
func (s *Server) enableLock(ctx context.Context, site clustermap.Site, volume *record.Record) {
	backend, ok := s.Backend.(lockEnabler)
	if !ok || len(volume.Published) > 0 {
		return
	}
	isEnabled, err := backend.EnableLock(ctx, site, volume)
	if err != nil {
		s.log(volume).Warn("cannot enable the feature exclusive-lock", logging.KeyError, err)
	} else if isEnabled {
		s.log(volume).Info("enabled the feature exclusive-lock, so that the differences between snapshots are exact")
		volume.Context[volumeid.LockedSince] = s.Now().UTC().Format(time.RFC3339Nano)
	}
}

// enableLockIfIdle serves a volume that is not published again. A raw one may have several writers next time. The caller need not store
// the volume's record, because the snapshot's mark already separates the earlier snapshots from the later ones.
func enableLockIfIdle(ctx context.Context, s *Server, site clustermap.Site, snapshot *record.Record) {
	h, err := s.handle(snapshot.Origin.Handle)
	if err != nil || snapshot.Context[volumeid.Unlocked] == "" || snapshot.Block {
		return
	}
	if volume, err := s.readRecord(ctx, site, record.KindVolume, h); err == nil {
		s.enableLock(ctx, site, volume)
	}
}

package mounts

import (
	"context"
	"log/slog"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// Shared has the rules for CephFS volumes that apply only among several machines: without a network, no cut separates a client from its
// MDS, and no other machine changes a file.
type Shared struct {
	Machine
	Replies   DurableReplies
	PageCache PageCache

	hasWarned    bool
	cacheChecked time.Time
}

// Check applies the rules. The caller repeats it every few seconds, and the calls do not overlap.
func (s *Shared) Check(ctx context.Context, cluster Cluster, log *slog.Logger) {
	checking, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := s.Replies.Ensure(checking, s.Connect); err != nil && ctx.Err() == nil && !s.hasWarned {
		log.Warn("could not configure the MDS for ceph-fuse; will retry", logging.KeyError, err)
		s.hasWarned = true
	}
	if time.Since(s.cacheChecked) > pageCacheInterval && cluster.IsWritable() {
		s.cacheChecked = time.Now()
		checking, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		s.PageCache.Update(checking, s.Machine)
	}
}

// Mounted applies the rules after the user has mounted a volume, and returns the notes about the mount.
func (s *Shared) Mounted(ctx context.Context, r machineapi.MountedRequest) (machineapi.MountNotes, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if err := s.Replies.Ensure(ctx, s.Connect); err != nil {
		return machineapi.MountNotes{}, err
	}
	return machineapi.MountNotes{Notes: s.CacheNotes(ctx, r.VolumeID)}, nil
}

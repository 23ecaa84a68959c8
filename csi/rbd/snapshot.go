package rbd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The limits on an image's snapshots, including deleted snapshots that clones still need. The kernel client cannot map an image with more
// than 510 (RBD_MAX_SNAP_COUNT). Once an image has manySnapshots, its clones are flattened so that the deleted snapshots can be freed.
const (
	maxSnapshots  = 450
	manySnapshots = 250
)

// Snapshot takes a snapshot of the volume's image.
func (b *Backend) Snapshot(ctx context.Context, site clustermap.Site, r *record.Record) (crowded bool, err error) {
	from, err := sourceOf(ctx, site, r)
	if err != nil {
		return false, err
	}
	if r.Owner[parameter.LeaveReserve] != "" {
		if err := from.checkReserve(ctx, r.BackendName()); err != nil {
			return false, err
		}
	}
	if err := from.markIfUnlocked(ctx, r); err != nil {
		return false, err
	}
	return from.take(ctx, r.BackendName())
}

// checkReserve refuses a new snapshot that would use the reserve. It ignores deleted snapshots, which flattening frees.
func (s source) checkReserve(ctx context.Context, snapshot string) error {
	const limit = maxSnapshots - parameter.ReservedSnapshots
	if n, err := s.images.SnapshotCount(ctx, s.name); err != nil || n < limit {
		return err
	}
	list, err := s.images.Snapshots(ctx, s.name)
	taken := slices.ContainsFunc(list, func(s ceph.ImageSnapshot) bool { return s.Name == snapshot })
	if n := len(list) - countRemoved(list); n >= limit && !taken {
		return parameter.ErrReserved(n)
	}
	return err
}

// take takes a snapshot of the image, unless the snapshot exists. Its boolean result has the same meaning as in checkSnapshotLimit.
func (s source) take(ctx context.Context, snapshot string) (crowded bool, err error) {
	if crowded, err = checkSnapshotLimit(ctx, s.images, s.name, snapshot); err != nil {
		return false, err
	}
	err = s.images.CreateSnapshot(ctx, s.name, snapshot)
	if err != nil && !errors.Is(err, fault.Exists) {
		return false, err
	}
	return crowded, nil
}

// checkSnapshotLimit returns fault.Exhausted if an image has reached the snapshot limit. It returns true if the image has many snapshots
// and some of them are kept only for clones.
func checkSnapshotLimit(ctx context.Context, images ceph.Images, image, snapshot string) (crowded bool, err error) {
	n, err := images.SnapshotCount(ctx, image)
	if err != nil || n < manySnapshots {
		return false, err
	}
	list, err := images.Snapshots(ctx, image)
	if err != nil {
		return false, err
	}
	taken := slices.ContainsFunc(list, func(s ceph.ImageSnapshot) bool { return s.Name == snapshot })
	if len(list) >= maxSnapshots && !taken {
		return false, snapshotLimitError(list)
	}
	return countRemoved(list) > 0, nil
}

func countRemoved(list []ceph.ImageSnapshot) int {
	n := 0
	for _, s := range list {
		if s.Removed {
			n++
		}
	}
	return n
}

func snapshotLimitError(list []ceph.ImageSnapshot) error {
	n := countRemoved(list)
	err := fault.New(fault.Exhausted,
		"the volume has %d snapshots, plus %d deleted snapshots that its clones still depend on, but the kernel client supports at most %d: "+
			"delete some snapshots",
		len(list)-n, n, maxSnapshots)
	if n > 0 {
		return fmt.Errorf("%w: %w", err, record.ErrCrowded)
	}
	return err
}

// DeleteSnapshot removes the snapshot. While clones need it, Ceph keeps it in the image's trash namespace.
func (b *Backend) DeleteSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Foreign != nil {
		return b.deleteForeign(ctx, site, r)
	}
	from, err := sourceOf(ctx, site, r)
	if err == nil {
		err = from.withEitherName(func(image string) error { return from.images.RemoveSnapshot(ctx, image, r.BackendName()) })
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// snapshotsBeside lists the snapshots of a snapshot's image, or of that image's tombstone.
func snapshotsBeside(ctx context.Context, site clustermap.Site, r *record.Record) (names []string, err error) {
	from, err := sourceOf(ctx, site, r)
	if errors.Is(err, errNoPool) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	err = from.withEitherName(func(image string) error {
		list, err := from.images.Snapshots(ctx, image)
		for _, s := range list {
			names = append(names, s.Name)
		}
		return err
	})
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	return names, err
}

package rbd

import (
	"cmp"
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// window is the number of bytes of an image that are compared at a time. The extents of a striped image arrive out of order, so each
// window's extents are buffered and sorted.
const window = uint64(64 * storage.GiB)

// Changed compares two snapshots with librbd's diff-iterate, which uses the object map if the image has one. It skips the header of an
// encrypted volume. If that may miss writes, it reports the whole volume.
func (b *Backend) Changed(
	ctx context.Context, site clustermap.Site, base, target *record.Record, from uint64, fn func(ceph.Extent) error,
) error {
	if base != nil && !volumeid.HasExactDiff(base.Context, target.Context) && from < uint64(target.Size) {
		return fn(ceph.Extent{Offset: from, Length: uint64(target.Size) - from})
	}
	source, err := sourceOf(ctx, site, target)
	if err != nil {
		return err
	}
	since := ""
	if base != nil {
		since = base.SnapshotName()
	}
	header := uint64(imageSize(target, target.Size) - target.Size)
	end := uint64(target.Size) + header
	for start := from + header; start < end; start += window {
		var list []ceph.Extent
		err := source.withEitherName(func(image string) error {
			list = nil
			return source.images.Diff(ctx, image, since, target.SnapshotName(), start, min(start+window, end), func(e ceph.Extent) error {
				e.Offset -= header
				list = append(list, e)
				return nil
			})
		})
		if err != nil {
			return err
		}
		slices.SortFunc(list, func(a, b ceph.Extent) int { return cmp.Compare(a.Offset, b.Offset) })
		for _, e := range list {
			if err := fn(e); err != nil {
				return err
			}
		}
	}
	return nil
}

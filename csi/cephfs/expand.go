package cephfs

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Expand raises the quota. Clients notice that automatically.
//
// The record stores the largest size that was confirmed to any caller. A request above that size therefore sets the quota without reading
// it first. The quota is read for repeated calls and repairs, and for ceph-csi's volumes, which ceph-csi may have expanded since the record
// was written.
func (b *Backend) Expand(ctx context.Context, site clustermap.Site, r *record.Record, size storage.Bytes) (bool, error) {
	if r.ReadOnly {
		return false, fault.New(fault.Precondition,
			"volume %q is backed by a snapshot and cannot be expanded; restore the snapshot as a writable volume", r.Name)
	}
	group, name := subvolumes(site, r), r.BackendName()
	if size > r.Size && r.Foreign == nil {
		if err := group.SetQuota(ctx, name, size); !errors.Is(err, fault.Invalid) { // Invalid: a higher quota is already in use
			return false, err
		}
	}
	info, err := group.Info(ctx, name)
	if err != nil || info.Quota >= size {
		return false, err
	}
	return false, group.Resize(ctx, name, size)
}

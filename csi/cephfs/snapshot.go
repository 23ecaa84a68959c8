package cephfs

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Snapshot takes a snapshot of the volume's subvolume and records its path. Ceph no longer reports the path once the volume is deleted.
func (b *Backend) Snapshot(ctx context.Context, site clustermap.Site, r *record.Record) (crowded bool, err error) {
	from, err := locate(ctx, site, r)
	if err != nil {
		return false, err
	}
	if r.Owner[parameter.LeaveReserve] != "" {
		if err := from.checkReserve(ctx, site, r.BackendName()); err != nil {
			return false, err
		}
	}
	return false, from.take(ctx, r)
}

// checkReserve refuses a new snapshot that would use the reserve.
func (l snapshotSource) checkReserve(ctx context.Context, site clustermap.Site, snapshot string) error {
	list, err := l.subvolumeGroup.Snapshots(ctx, l.name)
	if err != nil || len(list) < ceph.DefaultMaxSnapshots-parameter.ReservedSnapshots || slices.Contains(list, snapshot) {
		return err
	}
	limit, err := ceph.MaxSnapshots(ctx, site.Cluster)
	if err != nil { // this Ceph user may be unable to read the configuration
		limit = ceph.DefaultMaxSnapshots
	}
	if len(list) >= limit-parameter.ReservedSnapshots {
		return parameter.ErrReserved(len(list))
	}
	return nil
}

// snapshotSource is the source subvolume of a snapshot.
type snapshotSource struct {
	subvolumeGroup ceph.Subvolumes
	name           string
	path           string // path of the volume's root
}

// locate finds the source of a snapshot. The path comes from the volume's record. For a ceph-csi volume it is read from the manager
// instead, because the volume may have been used without Holdfast.
func locate(ctx context.Context, site clustermap.Site, r *record.Record) (snapshotSource, error) {
	among, name, err := source(ctx, site, r)
	if err != nil {
		return snapshotSource{}, err
	}
	if known := r.Context["subvolumePath"]; known != "" && r.Origin.Backend == "" {
		return snapshotSource{among, name, known}, nil
	}
	info, err := among.Info(ctx, name)
	if err == nil && info.Path == "" {
		err = fault.New(fault.NotFound, "subvolume %s is %s", name, info.State)
	}
	return snapshotSource{among, name, info.Path}, err
}

func (l snapshotSource) take(ctx context.Context, r *record.Record) error {
	if err := l.subvolumeGroup.EnsureSnapshot(ctx, l.name, r.BackendName()); err != nil {
		return err
	}
	// A snapshot is taken of the parent directory of the volume's root (Ceph: mgr/volumes, subvolume_v2.py).
	r.Origin.Path = path.Join(path.Dir(l.path), ".snap", r.BackendName(), path.Base(l.path))
	return nil
}

// DeleteSnapshot removes the snapshot. If it is the last snapshot of a deleted volume, Ceph also removes the retained subvolume.
func (b *Backend) DeleteSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Foreign != nil {
		return b.deleteForeign(ctx, site, r)
	}
	return removeSnapshot(ctx, site, r)
}

// removeSnapshot removes the snapshot of r's origin that has r's name.
func removeSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	from, name, err := source(ctx, site, r)
	if err == nil {
		err = from.RemoveSnapshot(ctx, name, r.BackendName())
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

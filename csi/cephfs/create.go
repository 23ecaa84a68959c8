package cephfs

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Create creates the subvolume and records its path.
//
// If an earlier call has already started the creation, Create does not repeat it. The earlier request could still reach the manager after
// the volume is in use, and Ceph would then reset the subvolume's quota, mode and owner (mgr/volumes: "idempotent creation").
func (b *Backend) Create(ctx context.Context, site clustermap.Site, r *record.Record) error {
	switch {
	case r.ReadOnly:
		r.Context["subvolumePath"] = r.Origin.Path
		return nil
	case r.Origin != nil:
		return b.copy(ctx, site, r)
	case r.Resumed:
		return record.ErrUnsure
	default:
		return createEmpty(ctx, site, r)
	}
}

// Locate queries the manager for the path of the volume's files. The path of a snapshot-backed volume never changes.
func (b *Backend) Locate(ctx context.Context, site clustermap.Site, r *record.Record) (string, error) {
	if r.ReadOnly {
		return r.Context["subvolumePath"], nil
	}
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	return info.Path, err
}

func createEmpty(ctx context.Context, site clustermap.Site, r *record.Record) error {
	spec := ceph.SubvolumeSpec{Size: r.Size, DataPool: r.Settings()["pool"], Mode: rootMode(r)}
	path, err := subvolumes(site, r).Create(ctx, r.BackendName(), spec)
	if err == nil {
		r.Context["subvolumePath"] = path
	}
	return err
}

// source returns the group and the name of the origin's subvolume.
func source(ctx context.Context, site clustermap.Site, r *record.Record) (ceph.Subvolumes, string, error) {
	h, name, err := r.Origin.Place(storage.CephFS)
	if err != nil {
		return nil, "", err
	}
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return nil, "", err
	}
	for _, f := range list {
		if f.ID != h.Pool {
			continue
		}
		if fs := r.Context["fsName"]; fs != f.Name {
			return nil, "", fault.New(fault.Invalid,
				"the source is on file system %s, but the volume is requested on %s: a volume can only be copied within its file system", f.Name, fs)
		}
		return site.Cluster.Subvolumes(f.Name, r.Group), name, nil
	}
	return nil, "", fault.New(fault.NotFound, "the source's file system (id %d) no longer exists", h.Pool)
}

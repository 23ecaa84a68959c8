package cephfs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The volumes of ceph-csi are ordinary subvolumes. Their names are in ceph-csi's journal.

// journalOf opens ceph-csi's journal in a file system's metadata pool, and also returns that pool's ID. The error is fault.NotFound if the
// file system is gone.
func journalOf(ctx context.Context, site clustermap.Site, id int64) (*cephcsi.Journal, ceph.Filesystem, int64, error) {
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return nil, ceph.Filesystem{}, 0, err
	}
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return nil, ceph.Filesystem{}, 0, err
	}
	for _, fs := range list {
		for _, p := range pools {
			if fs.ID == id && p.Name == fs.MetadataPool {
				return cephcsi.Open(site.Cluster, []ceph.PoolInfo{p}, site.Entry.CephCSI.Namespace, site.Entry.CephCSI.Instance), fs, p.ID, nil
			}
		}
	}
	return nil, ceph.Filesystem{}, 0, fault.New(fault.NotFound, "file system %d no longer exists", id)
}

// kindOf returns the journal's name for a record's kind.
func kindOf(kind string) cephcsi.Kind {
	if kind == record.KindSnapshot {
		return cephcsi.Snapshots
	}
	return cephcsi.Volumes
}

// Adopt builds a record from ceph-csi's journal and the subvolume.
func (b *Backend) Adopt(ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle) (*record.Record, error) {
	j, fs, pool, err := journalOf(ctx, site, h.Pool)
	if err != nil {
		return nil, err
	}
	e, err := j.Read(ctx, kindOf(kind), pool, h.Foreign.UUID)
	if err != nil {
		return nil, err
	}
	e.Handle = h.String()
	switch {
	case e.KMS != "":
		return nil, fault.New(fault.Precondition, kind+" %q was encrypted by ceph-csi (fscrypt, KMS %q), which Holdfast cannot read: "+
			"keep ceph-csi for it, or copy its files to a Holdfast volume in a pod that mounts both", e.Name, e.KMS)
	case e.Backing != "":
		return nil, fault.New(fault.Precondition, "volume %q is backed by ceph-csi's snapshot %s, whose references only ceph-csi can track: "+
			"keep using ceph-csi for this volume, or restore the snapshot to a new volume", e.Name, e.Backing)
	}
	if kind == record.KindSnapshot {
		return adoptSnapshot(ctx, site, fs, h, e)
	}
	group := site.Entry.SubvolumeGroup
	info, err := site.Cluster.Subvolumes(fs.Name, group).Info(ctx, e.Image)
	if errors.Is(err, fault.NotFound) || err == nil && info.Path == "" {
		// The subvolume may be deleted or in another group. The two cases look the same, so change nothing.
		return nil, fault.New(fault.Precondition,
			"subvolume %s of volume %q is not in group %q of file system %s. If ceph-csi's config.json sets a different subvolumeGroup, set the "+
				"same one in Holdfast's config.json. If the subvolume is permanently lost, leave the volume to ceph-csi", e.Image, e.Name,
			group, fs.Name)
	}
	if err != nil {
		return nil, err
	}
	described := volumeid.Context{ClusterID: string(site.Entry.ID), Name: e.Name, Filesystem: fs.Name, SubvolumePath: info.Path}
	return &record.Record{
		Version: 1, Kind: record.KindVolume, Driver: storage.CephFS, Name: e.Name, Incarnation: h.Incarnation,
		State: record.Ready, PoolID: h.Pool, Foreign: e, Group: group, Size: info.Quota, Context: described.Map(),
	}, nil
}

// adoptSnapshot describes a snapshot of a subvolume. The subvolume may be deleted, and retained only for its snapshots.
func adoptSnapshot(
	ctx context.Context, site clustermap.Site, fs ceph.Filesystem, h volumeid.Handle, e *cephcsi.Entry,
) (*record.Record, error) {
	subvolumes := site.Cluster.Subvolumes(fs.Name, site.Entry.SubvolumeGroup)
	list, err := subvolumes.Snapshots(ctx, e.Source)
	if err == nil && !slices.Contains(list, e.Image) {
		err = fault.New(fault.NotFound, "subvolume %s has no snapshot %s", e.Source, e.Image)
	}
	if errors.Is(err, fault.NotFound) {
		return nil, fault.New(fault.Precondition, "ceph-csi's snapshot %q is not in group %q, although ceph-csi's journal lists it there: %v",
			e.Name, site.Entry.SubvolumeGroup, err)
	}
	if err != nil {
		return nil, err
	}
	r := &record.Record{
		Version: 1, Kind: record.KindSnapshot, Driver: storage.CephFS, Name: e.Name, Incarnation: h.Incarnation,
		State: record.Ready, PoolID: h.Pool, Foreign: e, Group: site.Entry.SubvolumeGroup,
		Origin: &record.Origin{
			Kind: record.KindVolume, Handle: e.SourceHandle(h.Foreign), Volume: e.Handle, Backend: e.Source, Snapshot: e.Image,
		},
	}
	r.Context = (&volumeid.Context{ClusterID: string(site.Entry.ID), Name: e.Name, Filesystem: fs.Name}).Map()
	info, err := subvolumes.Info(ctx, e.Source)
	r.Size = info.Quota // Ceph reports no quota for a retained subvolume
	if errors.Is(err, fault.NotFound) {
		err = nil
	}
	return r, err
}

// Adoptable lists the volumes or snapshots in the journals of all file systems.
func (b *Backend) Adoptable(ctx context.Context, site clustermap.Site, kind string) ([]volumeid.Handle, error) {
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return nil, err
	}
	var handles []volumeid.Handle
	for _, fs := range list {
		j, _, _, err := journalOf(ctx, site, fs.ID)
		if err != nil {
			return nil, err
		}
		places, err := j.List(ctx, kindOf(kind))
		if err != nil {
			return nil, fmt.Errorf("file system %s: %w", fs.Name, err)
		}
		for _, p := range places {
			f := volumeid.Foreign{Cluster: site.Entry.CephCSIName(), Location: fs.ID, UUID: p.UUID}
			handles = append(handles, f.Handle(storage.CephFS, site.Entry.ID))
		}
	}
	return handles, nil
}

// deleteForeign removes the subvolume, retaining its snapshots, and then the journal's entry, as ceph-csi does. If the entry is already
// gone, the subvolume stays, because its owner is unknown.
func (b *Backend) deleteForeign(ctx context.Context, site clustermap.Site, r *record.Record) error {
	j, _, pool, err := journalOf(ctx, site, r.PoolID)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	known := false
	if err == nil {
		known, err = j.Confirm(ctx, kindOf(r.Kind), r.Foreign)
	}
	if err != nil {
		return fault.As(cephcsi.ErrUntouched, err)
	}
	if known && r.Kind == record.KindSnapshot {
		if err := dropForeignSnapshot(ctx, site, j, pool, r); err != nil {
			return err
		}
	}
	if known && r.Kind == record.KindVolume {
		if err := removeOrRetire(ctx, subvolumes(site, r), r.BackendName()); err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
	}
	return j.Remove(ctx, kindOf(r.Kind), r.Foreign)
}

// dropForeignSnapshot removes a snapshot, unless snapshot-backed volumes of ceph-csi use it: they would lose their files.
func dropForeignSnapshot(ctx context.Context, site clustermap.Site, j *cephcsi.Journal, pool int64, r *record.Record) error {
	handles := candidateHandles(site.Entry, r.Foreign)
	volumes, err := j.Showing(ctx, pool, handles)
	if err == nil && len(volumes) > 0 {
		err = fault.New(fault.Precondition,
			"snapshot %q is the backingSnapshot of the ceph-csi volumes %s, which would lose their files: delete those volumes with ceph-csi first",
			r.Name, strings.Join(volumes, ", "))
	}
	if err != nil {
		return fault.As(cephcsi.ErrUntouched, err)
	}
	if err := subvolumes(site, r).RemoveSnapshot(ctx, r.Origin.Backend, r.Origin.Snapshot); err != nil && !errors.Is(err, fault.NotFound) {
		return err
	}
	return j.Forget(ctx, pool, handles)
}

// candidateHandles returns the handles that ceph-csi may have given a snapshot. A handle contains the clusterID, and it is unknown which of
// the cluster's aliases ceph-csi used at the time.
func candidateHandles(entry clustermap.Cluster, e *cephcsi.Entry) []string {
	list := []string{e.Handle}
	f, err := volumeid.ParseForeign(e.Handle)
	if err != nil {
		return list
	}
	for _, name := range append([]string{string(entry.ID)}, entry.CephCSI.Aliases...) {
		f.Cluster = name
		if id := f.String(); !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}

// Package cephfs stores CSI volumes as CephFS subvolumes named "hf-<incarnation>". It imports package ceph and the records.
// The controller decides the names and the order of operations.
package cephfs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// granule is the size to which quotas are rounded. Kernel and FUSE clients round a quota to 4 MiB for df (Ceph: doc/cephfs/quota.rst).
const granule = 4 * storage.MiB

// rootMode returns the mode of a volume's root directory. Pods with any user ID must be able to write; Kubernetes restricts it
// by fsGroup.
func rootMode(r *record.Record) uint32 {
	if r.Owner[parameter.ClosedRoot] != "" {
		return 0o755
	}
	return 0o777
}

// Backend satisfies controller.Backend for CephFS.
type Backend struct {
	Log *slog.Logger

	copies copyJobs
}

// Close stops the copies.
func (b *Backend) Close() { b.copies.stop() }

// Driver names the driver.
func (b *Backend) Driver() storage.Driver { return storage.CephFS }

// Round rounds up to whole 4 MiB.
func (b *Backend) Round(size storage.Bytes) storage.Bytes {
	return (size + granule - 1) / granule * granule
}

// Check validates the parameters without a cluster.
func (b *Backend) Check(parameters map[string]string) error {
	if parameters["encrypted"] == "true" {
		return parameter.Refuse("encrypted", "true",
			"\"false\", because this cluster's CephFS clients do not support fscrypt; use an encrypted RBD volume, or encrypt the OSDs")
	}
	return parameter.CephFS().Check(parameters)
}

// filesystem finds the file system that the parameters name. If the cluster has only one, the name is optional.
func filesystem(ctx context.Context, site clustermap.Site, parameters map[string]string) (ceph.Filesystem, error) {
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return ceph.Filesystem{}, err
	}
	var names []string
	for _, f := range list {
		if f.Name == parameters["fsName"] || parameters["fsName"] == "" && len(list) == 1 {
			return f, nil
		}
		names = append(names, f.Name)
	}
	return ceph.Filesystem{}, fault.New(fault.Invalid, "parameter \"fsName\": file system %q does not exist; available file systems: %s",
		parameters["fsName"], strings.Join(names, ", "))
}

// dataPool returns the pool for a volume's data.
func dataPool(ctx context.Context, site clustermap.Site, fs ceph.Filesystem, name string) (ceph.PoolInfo, error) {
	if name == "" && len(fs.DataPools) > 0 {
		name = fs.DataPools[0]
	}
	if !slices.Contains(fs.DataPools, name) {
		return ceph.PoolInfo{}, fault.New(fault.Invalid, "parameter \"pool\": %q is not a data pool of file system %s; its data pools are %s",
			name, fs.Name, strings.Join(fs.DataPools, ", "))
	}
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return ceph.PoolInfo{}, err
	}
	for _, p := range pools {
		if p.Name == name {
			return p, nil
		}
	}
	return ceph.PoolInfo{}, fault.New(fault.Unavailable, "pool %q of file system %s is not in the OSD map", name, fs.Name)
}

func subvolumes(site clustermap.Site, r *record.Record) ceph.Subvolumes {
	return site.Cluster.Subvolumes(r.Context["fsName"], r.Group)
}

// Plan looks up the file system and fills in the record's volume context.
func (b *Backend) Plan(ctx context.Context, site clustermap.Site, r *record.Record) error {
	fs, err := filesystem(ctx, site, r.Parameters)
	if err != nil {
		return err
	}
	pool, err := dataPool(ctx, site, fs, r.Settings()["pool"])
	if err != nil {
		return err
	}
	if pool.Full {
		return fault.New(fault.Exhausted, "pool %q of file system %s is full: add OSDs or delete volumes", pool.Name, fs.Name)
	}
	r.PoolID = fs.ID
	if r.Origin == nil { // a copy stays in its source's group
		r.Group = site.Entry.SubvolumeGroup
		// Ceph would create a group of the same name in this file system, without the quota and the pool of the intended one.
		if own := site.Entry.Filesystems; len(own) > 0 && !slices.Contains(own, fs.Name) {
			return fault.New(fault.Invalid, "parameter \"fsName\": clusterID %s names subvolume group %s of file system %s, not of %s: "+
				"set fsName to %[3]s", site.Entry.ID, r.Group, strings.Join(own, " or "), fs.Name)
		}
	}
	described := volumeid.Context{
		ClusterID: string(site.Entry.ID), Name: r.Name, Filesystem: fs.Name, Mounter: r.Parameters["mounter"],
		KernelMountOptions: r.Parameters["kernelMountOptions"], FuseMountOptions: r.Parameters["fuseMountOptions"],
	}
	if r.ReadOnly {
		described.ReadOnly = "true"
	}
	r.Context = described.Map()
	return nil
}

// Present checks whether the subvolume or snapshot of each record still exists in Ceph. It lists each subvolume group once. For a single
// volume it first tries a lookup by name, which avoids the listing. A snapshot-backed volume has no subvolume.
func (b *Backend) Present(ctx context.Context, site clustermap.Site, records []*record.Record) []error {
	if len(records) == 1 && records[0].Kind == record.KindVolume && !records[0].ReadOnly {
		if _, err := subvolumes(site, records[0]).Info(ctx, records[0].BackendName()); err == nil || errors.Is(err, fault.Unavailable) {
			return []error{err} // if the manager is unavailable, a listing would time out too
		}
	}
	return b.PresentIn(ctx, site, records, record.Places[record.Location]{})
}

// PresentIn is like Present, but reuses the listings in places, and adds new ones to it.
func (b *Backend) PresentIn(
	ctx context.Context, site clustermap.Site, records []*record.Record, places record.Places[record.Location],
) []error {
	existing, snapshots := make([]error, len(records)), record.Places[string]{} // a later call may have newer snapshots
	for i, r := range records {
		if r.ReadOnly {
			continue
		}
		if r.Kind == record.KindSnapshot {
			existing[i] = snapshots.Presence(r.Origin.Volume, r.BackendName(), func() ([]string, error) { return snapshotsBeside(ctx, site, r) })
			continue
		}
		existing[i] = places.Presence(record.Location{Name: r.Context["fsName"], Inner: r.Group}, r.BackendName(), func() ([]string, error) {
			return listSubvolumes(ctx, site, r)
		})
	}
	return existing
}

// listSubvolumes returns the subvolumes of the record's group. The list is empty if the group or the file system is gone.
func listSubvolumes(ctx context.Context, site clustermap.Site, r *record.Record) ([]string, error) {
	list, err := subvolumes(site, r).List(ctx)
	if errors.Is(err, fault.NotFound) {
		err = checkNotRenamed(ctx, site, r)
	}
	return list, err
}

// snapshotsBeside lists the snapshots of the subvolume and group that a snapshot was taken in.
func snapshotsBeside(ctx context.Context, site clustermap.Site, r *record.Record) ([]string, error) {
	from, name, err := source(ctx, site, r)
	if err != nil {
		return nil, err // fail even if the file system is gone: an administrator must decide
	}
	list, err := from.Snapshots(ctx, name)
	if errors.Is(err, fault.NotFound) {
		return nil, nil
	}
	return list, err
}

// checkNotRenamed fails if the volume's file system was renamed. Its subvolumes then still exist, under the new name.
func checkNotRenamed(ctx context.Context, site clustermap.Site, r *record.Record) error {
	list, err := site.Cluster.Filesystems(ctx)
	if err != nil {
		return err
	}
	for _, f := range list {
		if f.ID == r.PoolID && f.Name != r.Context["fsName"] {
			return fault.New(fault.Precondition, "file system %s was renamed to %s: restore the old name, otherwise its volumes cannot be found",
				r.Context["fsName"], f.Name)
		}
	}
	return nil
}

// Condition reports a subvolume that is missing or not complete.
func (b *Backend) Condition(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Condition, error) {
	if r.ReadOnly {
		return storage.Condition{Message: "the volume is backed directly by a snapshot; no data was copied"}, nil
	}
	if r.State == record.Creating {
		return b.copyCondition(ctx, site, r)
	}
	info, err := subvolumes(site, r).Info(ctx, r.BackendName())
	switch {
	case errors.Is(err, fault.NotFound):
		return storage.Condition{
			Abnormal: true, Message: fmt.Sprintf("subvolume %s is missing: it was removed outside of Holdfast", r.BackendName()),
		}, nil
	case err != nil:
		return storage.Condition{}, err
	case info.State != "" && info.State != ceph.SubvolumeComplete:
		return storage.Condition{Abnormal: true, Message: "the subvolume is " + info.State}, nil
	case info.Quota > 0 && info.Used >= info.Quota:
		return storage.Condition{Abnormal: true, Message: fmt.Sprintf("the volume is full: %s of %s used", info.Used, info.Quota)}, nil
	default:
		return storage.Condition{Message: "the subvolume is complete"}, nil
	}
}

// Capacity returns Ceph's MAX AVAIL of the file system's data pool.
func (b *Backend) Capacity(ctx context.Context, site clustermap.Site, parameters map[string]string) (storage.Bytes, error) {
	fs, err := filesystem(ctx, site, parameters)
	if err != nil {
		return 0, err
	}
	pool, err := dataPool(ctx, site, fs, parameters["pool"])
	return pool.MaxAvail, err
}

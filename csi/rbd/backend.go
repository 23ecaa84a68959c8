// Package rbd stores CSI volumes as RBD images named "hf-<incarnation>". It imports package ceph and the records. The controller decides
// the names and the order of operations.
package rbd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// granule is the size to which images are rounded.
const granule = storage.MiB

// Backend satisfies controller.Backend for RBD. It has no state.
type Backend struct {
	Runner command.Runner // for cryptsetup, which creates the headers of encrypted volumes
}

// Close does nothing, because no work outlives its call.
func (b *Backend) Close() {}

// IsCopied is true, because an image needs no copy of its source's data.
func (b *Backend) IsCopied(context.Context, clustermap.Site, *record.Record) (bool, error) {
	return true, nil
}

// Driver names the driver.
func (b *Backend) Driver() storage.Driver { return storage.RBD }

// Round rounds up to whole MiB.
func (b *Backend) Round(size storage.Bytes) storage.Bytes {
	return (size + granule - 1) / granule * granule
}

// errNoPool reports that the volume's pool was deleted, and the volume with it.
var errNoPool = fault.New(fault.NotFound, "the volume's pool was deleted")

// poolOf returns the current name of the volume's pool. It looks the pool up by ID, because the pool may have been renamed.
func poolOf(ctx context.Context, site clustermap.Site, r *record.Record) (string, error) {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return "", err
	}
	for _, p := range pools {
		if p.ID == r.PoolID {
			return p.Name, nil
		}
	}
	return "", errNoPool
}

// images returns the images of the record's pool and namespace.
func images(ctx context.Context, site clustermap.Site, r *record.Record) (ceph.Images, error) {
	pool, err := poolOf(ctx, site, r)
	if err != nil {
		return nil, err
	}
	return site.Cluster.Images(pool, r.Context["radosNamespace"]), nil
}

// Plan looks up the pool and fills in the record's volume context.
func (b *Backend) Plan(ctx context.Context, site clustermap.Site, r *record.Record) error {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return err
	}
	pool, err := pick(pools, "pool", r.Settings()["pool"])
	if err != nil {
		return err
	}
	where := pool
	if name := r.Settings()["dataPool"]; name != "" {
		if where, err = pick(pools, "dataPool", name); err != nil {
			return err
		}
	}
	if pool.Full || where.Full {
		return fault.New(fault.Exhausted, "pool %q is full: add OSDs or delete volumes", where.Name)
	}
	r.PoolID = pool.ID
	described := volumeid.Context{
		ClusterID: string(site.Entry.ID), Name: r.Name, Pool: pool.Name, RadosNamespace: site.Entry.RadosNamespace,
		Image: r.BackendName(), Mounter: r.Parameters["mounter"], MapOptions: r.Parameters["mapOptions"],
		UnmapOptions: r.Parameters["unmapOptions"], MkfsOptions: r.Parameters["mkfsOptions"], FsType: r.FsType,
	}
	if err := planEncryption(ctx, site, r); err != nil {
		return err
	}
	// Encrypted clones are not flattened. The flatten request would be forwarded to librbd on a node that has the image open, and librbd
	// 16.2 miscalculates where the parent's data ends.
	r.Flatten = r.Depth >= softDepth && r.Encryption == nil && r.Owner[record.OwnerTemporary] == ""
	if r.Encryption != nil {
		described.Encrypted = "true"
	}
	r.Context = described.Map()
	return nil
}

// pick finds a pool by name. Its error lists the existing pools.
func pick(pools []ceph.PoolInfo, parameter, name string) (ceph.PoolInfo, error) {
	var names []string
	for _, p := range pools {
		if p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return ceph.PoolInfo{}, fault.New(fault.Invalid, "parameter %q: pool %q does not exist; available pools: %s",
		parameter, name, strings.Join(names, ", "))
}

// Expand grows the image. The node then grows the file system.
func (b *Backend) Expand(ctx context.Context, site clustermap.Site, r *record.Record, size storage.Bytes) (bool, error) {
	pool, err := poolOf(ctx, site, r)
	if err != nil {
		return false, err
	}
	namespace := r.Context["radosNamespace"]
	images := site.Cluster.Images(pool, namespace)
	if size > r.Size {
		if err := checkPoolSpace(ctx, site, r); err != nil {
			return false, err
		}
	}
	work := func(ctx context.Context) error { return grow(ctx, images, r, imageSize(r, size)) }
	if len(r.Published) == 0 { // no node uses the volume, and none can while its record is leased
		return true, work(ctx)
	}
	// With fuse-loop the node resizes the image too, and takes the same lease to do so.
	return true, ceph.HoldImage(ctx, ceph.ImageLease, site.Cluster.Objects(pool, namespace), r.BackendName(), "controller", work)
}

// checkPoolSpace fails with fault.Exhausted if a pool of the volume is full.
func checkPoolSpace(ctx context.Context, site clustermap.Site, r *record.Record) error {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return err
	}
	for _, p := range pools {
		if (p.ID == r.PoolID || p.Name == r.Parameters["dataPool"]) && p.Full {
			return fault.New(fault.Exhausted, "pool %q is full: add OSDs or delete volumes", p.Name)
		}
	}
	return nil
}

// Present checks whether the records' objects exist. It lists the images of each pool and namespace once. For a single image it first tries
// a lookup by name, which avoids the listing.
func (b *Backend) Present(ctx context.Context, site clustermap.Site, records []*record.Record) []error {
	if len(records) == 1 && records[0].Kind == record.KindVolume {
		if images, err := images(ctx, site, records[0]); err == nil {
			if _, err := images.Size(ctx, records[0].BackendName()); err == nil {
				return []error{nil}
			}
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
		if r.Kind == record.KindSnapshot {
			existing[i] = snapshots.Presence(r.Origin.Volume, r.SnapshotName(), func() ([]string, error) { return snapshotsBeside(ctx, site, r) })
			continue
		}
		at := record.Location{ID: r.PoolID, Inner: r.Context["radosNamespace"]}
		existing[i] = places.Presence(at, r.BackendName(), func() ([]string, error) { return imagesInPool(ctx, site, r) })
	}
	return existing
}

// imagesInPool returns the images of the record's pool and namespace. The list is empty if the pool is gone.
func imagesInPool(ctx context.Context, site clustermap.Site, r *record.Record) ([]string, error) {
	images, err := images(ctx, site, r)
	if errors.Is(err, errNoPool) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	list, err := images.List(ctx)
	return list, explainMissingCaps(err, r.Context["pool"])
}

// explainMissingCaps extends a permission error with the missing cap and instructions for granting it.
func explainMissingCaps(err error, pool string) error {
	if !errors.Is(err, fault.Denied) {
		return err
	}
	return fmt.Errorf("%w; the CSI users have no caps for pool %q. If the pool was created with `holdfast pool create`, `holdfast up` "+
		"grants the caps within seconds; for other pools and clusters, add `profile rbd pool=%s` to the OSD caps of both CSI users "+
		"(`ceph auth caps`)", err, pool, pool)
}

// Condition reports an image that is missing or smaller than the volume.
func (b *Backend) Condition(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Condition, error) {
	images, err := images(ctx, site, r)
	var info ceph.ImageInfo
	if err == nil {
		info, err = images.Info(ctx, r.BackendName())
	}
	switch {
	case errors.Is(err, fault.NotFound):
		return storage.Condition{
			Abnormal: true, Message: fmt.Sprintf("image %s/%s is missing: it was removed outside of Holdfast", r.Context["pool"], r.BackendName()),
		}, nil
	case err != nil:
		return storage.Condition{}, err
	case info.Size < imageSize(r, r.Size):
		return storage.Condition{
			Abnormal: true, Message: fmt.Sprintf("the image has %d bytes, but the volume needs %d: the image was shrunk outside of Holdfast",
				info.Size, imageSize(r, r.Size)),
		}, nil
	default:
		return storage.Condition{Message: "the image exists and has the expected size"}, nil
	}
}

// Capacity returns Ceph's MAX AVAIL for the data pool. If the parameters name no pool, it uses the RBD pool with the most free space.
func (b *Backend) Capacity(ctx context.Context, site clustermap.Site, parameters map[string]string) (storage.Bytes, error) {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return 0, err
	}
	name := parameters["dataPool"]
	if name == "" {
		name = parameters["pool"]
	}
	var most storage.Bytes
	for _, p := range pools {
		if p.Name == name || name == "" && isRBDPool(p) {
			most = max(most, p.MaxAvail)
		}
	}
	if name != "" {
		if _, err := pick(pools, "pool", name); err != nil {
			return 0, err
		}
	}
	return most, nil
}

// isRBDPool reports whether a pool has the application rbd.
func isRBDPool(p ceph.PoolInfo) bool { return slices.Contains(p.Applications, "rbd") }

package rbd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The volumes of ceph-csi are ordinary images. Their names are in ceph-csi's journal.

// journalOf opens ceph-csi's journal, which is in the pools and the namespace of the images.
func journalOf(ctx context.Context, site clustermap.Site) (*cephcsi.Journal, error) {
	pools, err := site.Cluster.Pools(ctx)
	if err != nil {
		return nil, err
	}
	return cephcsi.Open(site.Cluster, pools, site.Entry.RadosNamespace, site.Entry.CephCSI.Instance), nil
}

// kindOf returns the journal's name for a record's kind.
func kindOf(kind string) cephcsi.Kind {
	if kind == record.KindSnapshot {
		return cephcsi.Snapshots
	}
	return cephcsi.Volumes
}

// Adopt builds a record from ceph-csi's journal and the image. A ceph-csi snapshot is a separate image, cloned from the volume's image.
// That clone has an RBD snapshot of the same name, from which volumes are restored (ceph-csi: docs/design/proposals/rbd-snap-clone.md).
func (b *Backend) Adopt(ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle) (*record.Record, error) {
	j, err := journalOf(ctx, site)
	if err != nil {
		return nil, err
	}
	e, err := j.Read(ctx, kindOf(kind), h.Pool, h.Foreign.UUID)
	if errors.Is(err, fault.Denied) && !mayHoldImages(ctx, site, h.Pool) {
		return nil, fault.New(fault.NotFound, "pool %d is not an RBD pool", h.Pool)
	}
	if err != nil {
		return nil, err
	}
	e.Handle = h.String()
	r := &record.Record{
		Version: 1, Kind: kind, Driver: storage.RBD, Name: e.Name, Incarnation: h.Incarnation,
		State: record.Ready, PoolID: h.Pool, Foreign: e,
	}
	if e.KMS != "" {
		return nil, errForeignEncrypted(r, "KMS "+e.KMS)
	}
	if kind == record.KindSnapshot {
		r.Origin = &record.Origin{
			Kind: record.KindVolume, Handle: e.SourceHandle(h.Foreign), Volume: e.Handle, Backend: e.Image, Snapshot: e.Image,
		}
	}
	pool, err := poolOf(ctx, site, r)
	if err != nil {
		return nil, err
	}
	described := volumeid.Context{
		ClusterID: string(site.Entry.ID), Name: e.Name, Pool: pool, RadosNamespace: site.Entry.RadosNamespace, Image: e.Image,
	}
	r.Context = described.Map()
	images := site.Cluster.Images(pool, site.Entry.RadosNamespace)
	info, exists, err := inspect(ctx, images, e.Image)
	if err != nil {
		return nil, err
	}
	if !exists {
		r.State = record.Deleting // ceph-csi was interrupted after removing the image, before removing the journal entry
		return r, nil
	}
	if err := checkAdoptable(ctx, site, r, pool, info); err != nil {
		return nil, err
	}
	meta, err := images.Metadata(ctx, e.Image)
	if err != nil {
		return nil, err
	}
	for _, key := range encryptedKeys {
		if state := meta[key]; state != "" {
			return nil, errForeignEncrypted(r, key+" is "+state)
		}
	}
	r.Size = info.Size
	r.Depth, err = depthOf(ctx, site, info)
	return r, err
}

// mayHoldImages returns false for a pool that is tagged with an application other than rbd. The check is needed because a ceph-csi handle
// does not name its driver, so its location ID may refer to a file system instead of a pool.
func mayHoldImages(ctx context.Context, site clustermap.Site, id int64) bool {
	pools, err := site.Cluster.Pools(ctx)
	i := slices.IndexFunc(pools, func(p ceph.PoolInfo) bool { return p.ID == id })
	return err != nil || i < 0 || pools[i].MayHoldImages()
}

// inspect returns an image's details, or false if it is gone. librbd also reports "not found" for a clone whose parent is missing; that
// case is fault.Precondition.
func inspect(ctx context.Context, images ceph.Images, name string) (ceph.ImageInfo, bool, error) {
	info, err := images.Info(ctx, name)
	if !errors.Is(err, fault.NotFound) {
		return info, err == nil, err
	}
	_, sizeErr := images.Size(ctx, name) // does not open the image
	switch {
	case sizeErr == nil:
		return info, false, fault.New(fault.Precondition, "image %s exists but cannot be opened: its parent is gone, or its creation was "+
			"interrupted; inspect it with `rbd info`, and leave its volume to ceph-csi: %v", name, err)
	case errors.Is(sizeErr, fault.NotFound):
		return info, false, nil
	}
	return info, false, sizeErr
}

// encryptedKeys are the metadata keys with which ceph-csi marks an image that is encrypted, or will be on first use. Early versions of
// ceph-csi do not record encryption in the journal (ceph-csi: internal/rbd/encryption.go).
var encryptedKeys = []string{"rbd.csi.ceph.com/encrypted", ".rbd.csi.ceph.com/encrypted"}

func errForeignEncrypted(r *record.Record, by string) error {
	return fault.New(fault.Precondition, "%s %q was encrypted by ceph-csi (%s), whose headers and keys Holdfast cannot read: "+
		"keep ceph-csi for it, or copy its files to a Holdfast volume in a pod that mounts both", r.Kind, r.Name, by)
}

// depthOf counts the parents above an image, up to hardDepth.
func depthOf(ctx context.Context, site clustermap.Site, info ceph.ImageInfo) (depth int, err error) {
	for ; info.Parent.Image != "" && depth < hardDepth; depth++ {
		at := info.Parent
		info, err = site.Cluster.Images(at.Pool, at.Namespace).Info(ctx, at.Image)
		if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Denied) {
			return hardDepth, nil // the parent is in the trash, or in a pool that this user cannot read
		}
		if err != nil {
			return 0, err
		}
	}
	return depth, nil
}

// checkAdoptable refuses an image that does not match the record's journal entry, or that Holdfast cannot manage.
func checkAdoptable(ctx context.Context, site clustermap.Site, r *record.Record, pool string, info ceph.ImageInfo) error {
	e := r.Foreign
	if e.ImageID != "" && info.ID != e.ImageID {
		return fmt.Errorf("%w: image %s/%s has the ID %s, but ceph-csi's journal records %s",
			cephcsi.ErrDiffers, pool, e.Image, info.ID, e.ImageID)
	}
	if slices.Contains(info.Features, "journaling") {
		return fault.New(fault.Precondition,
			"image %s/%s has the journaling feature, which can crash Ceph's library when the image is removed: if it is no longer mirrored, "+
				"disable the feature with `rbd feature disable %s/%s journaling`", pool, e.Image, shell.Quote(pool), shell.Quote(e.Image))
	}
	return checkNotMirrored(ctx, site.Cluster.Omaps(pool, r.Context["radosNamespace"]), pool+"/"+e.Image, info.ID)
}

// checkNotMirrored refuses a mirrored image. Snapshot-based mirroring does not show in the features, but an object in the pool lists
// mirrored images by ID (Ceph: src/cls/rbd/cls_rbd.cc, mirror::image_key).
func checkNotMirrored(ctx context.Context, objects ceph.Omaps, image, id string) error {
	key := "image_" + id
	listed, err := objects.Pairs(ctx, "rbd_mirroring", key)
	if errors.Is(err, fault.NotFound) { // nothing in the pool was ever mirrored
		return nil
	}
	if _, exists := listed[key]; err == nil && exists {
		return fault.New(fault.Precondition, "image %s is mirrored, which Holdfast does not support: keep ceph-csi for it, "+
			"or stop mirroring with `rbd mirror image disable %s`", image, shell.Quote(image))
	}
	return err
}

// Adoptable lists the volumes or snapshots in ceph-csi's journal.
func (b *Backend) Adoptable(ctx context.Context, site clustermap.Site, kind string) ([]volumeid.Handle, error) {
	j, err := journalOf(ctx, site)
	if err != nil {
		return nil, err
	}
	places, err := j.List(ctx, kindOf(kind))
	var handles []volumeid.Handle
	for _, p := range places {
		f := volumeid.Foreign{Cluster: site.Entry.CephCSIName(), Location: p.Pool, UUID: p.UUID}
		handles = append(handles, f.Handle(storage.RBD, site.Entry.ID))
	}
	return handles, err
}

// deleteForeign removes the image and its temporary clone, and then the journal entry, as ceph-csi does. If the image exists without an
// entry, another program must have removed the entry. The image is then kept, because its owner is unknown.
func (b *Backend) deleteForeign(ctx context.Context, site clustermap.Site, r *record.Record) error {
	j, err := journalOf(ctx, site)
	known := false
	if err == nil {
		known, err = j.Confirm(ctx, kindOf(r.Kind), r.Foreign)
	}
	if err != nil {
		return fault.As(cephcsi.ErrUntouched, err)
	}
	if known {
		if err := buryForeign(ctx, site, r); err != nil && !errors.Is(err, errNoPool) {
			return err
		}
	}
	return j.Remove(ctx, kindOf(r.Kind), r.Foreign)
}

// buryForeign renames the images to tombstones, which Reap frees once they have no clones. Moving them to the trash would not work, because
// Reap removes only trash entries that have Holdfast's names.
func buryForeign(ctx context.Context, site clustermap.Site, r *record.Record) error {
	pool, err := poolOf(ctx, site, r)
	images, exists := site.Cluster.Images(pool, r.Context["radosNamespace"]), false
	if err == nil {
		exists, err = checkForeign(ctx, site, images, pool, r)
	}
	if err != nil {
		return fault.As(cephcsi.ErrUntouched, err)
	}
	if exists {
		err = buryImage(ctx, images, r)
	}
	if err == nil {
		err = deletionStartedError(buryTemporary(ctx, images, r))
	}
	return err
}

// checkForeign reports whether the image exists, and fails if it must not be removed.
func checkForeign(ctx context.Context, site clustermap.Site, images ceph.Images, pool string, r *record.Record) (bool, error) {
	name := r.BackendName()
	info, exists, err := inspect(ctx, images, name)
	if exists {
		err = checkAdoptable(ctx, site, r, pool, info)
	}
	if err != nil || !exists {
		return false, err
	}
	err = images.Unused(ctx, name)
	if errors.Is(err, fault.Busy) {
		err = inUse(ctx, images, name)
	}
	return true, err
}

func inUse(ctx context.Context, images ceph.Images, name string) error {
	return fault.New(fault.Busy, "image %s is open: %s", name, users(ctx, images, name))
}

// deletionStartedError changes the class of a fault.Busy error that occurs after a deletion has started. Callers take fault.Busy to mean
// that nothing was removed.
func deletionStartedError(err error) error {
	if errors.Is(err, fault.Busy) {
		return fault.New(fault.Unavailable, "the deletion has started and will resume when the request is retried: %v", err)
	}
	return err
}

// buryImage removes the image. For a ceph-csi snapshot, it first removes the snapshot inside that image.
func buryImage(ctx context.Context, images ceph.Images, r *record.Record) error {
	name, first := r.BackendName(), true
	if r.Kind == record.KindSnapshot {
		err := images.RemoveSnapshot(ctx, name, r.Origin.Snapshot)
		if first = errors.Is(err, fault.NotFound); err != nil && !first {
			return err
		}
	}
	err := renameToTombstone(ctx, images, r)
	if errors.Is(err, fault.Exhausted) { // the pool is full
		err = images.Remove(ctx, name)
	}
	switch {
	case errors.Is(err, fault.NotFound):
		return nil
	case errors.Is(err, fault.Busy) && first:
		return fmt.Errorf("%w: %s", err, users(ctx, images, name))
	}
	return deletionStartedError(err)
}

// buryTemporary removes the intermediate clone between a volume and its source (ceph-csi: generateTempClone). It belongs only to that
// volume.
func buryTemporary(ctx context.Context, images ceph.Images, r *record.Record) error {
	name := r.Foreign.Image + "-temp"
	sum := sha256.Sum256([]byte(name))
	err := images.Rename(ctx, name, volumeid.TombstoneName(hex.EncodeToString(sum[:16])))
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

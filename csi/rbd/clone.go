package rbd

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Limits on the depth of a clone chain, because a read may have to visit every image in the chain. At softDepth or deeper, a clone is
// flattened in the background. At hardDepth, a new clone waits for the flattening.
const (
	softDepth = 4
	hardDepth = 8
)

// source is the image that a record's data comes from. If its volume was deleted, the image is a tombstone that is kept for its snapshots.
type source struct {
	images          ceph.Images
	pool, namespace string
	name            string // the image's name while its volume exists
	incarnation     string
}

func sourceOf(ctx context.Context, site clustermap.Site, r *record.Record) (source, error) {
	h, name, err := r.Origin.Place(storage.RBD)
	if err != nil {
		return source{}, err
	}
	at := record.Record{PoolID: h.Pool}
	pool, err := poolOf(ctx, site, &at)
	if err != nil {
		return source{}, err
	}
	namespace := r.Context["radosNamespace"]
	return source{site.Cluster.Images(pool, namespace), pool, namespace, name, h.Incarnation}, nil
}

// withEitherName calls fn with the image's normal name and, if that is not found, with its tombstone name.
func (s source) withEitherName(fn func(image string) error) error {
	err := fn(s.name)
	if errors.Is(err, fault.NotFound) {
		err = fn(volumeid.TombstoneName(s.incarnation))
	}
	return err
}

// clone creates the image from a snapshot. If the source is a volume, clone takes a temporary snapshot, whose space is freed together with
// the last clone that needs it.
func (b *Backend) clone(ctx context.Context, site clustermap.Site, images ceph.Images, r *record.Record, spec ceph.ImageSpec) error {
	from, err := sourceOf(ctx, site, r)
	if err != nil {
		return err
	}
	if r.Depth > depthLimit(r) {
		if err := b.tooDeep(ctx, from, r); err != nil {
			return err
		}
	}
	if r.Origin.Kind == record.KindVolume {
		crowded, err := from.take(ctx, r.BackendName())
		// A source that has since been deleted may still have the snapshot that an earlier call took.
		if err != nil && !errors.Is(err, fault.NotFound) {
			return err
		}
		r.Flatten = r.Flatten || crowded && r.Encryption == nil
	}
	err = from.withEitherName(func(image string) error {
		ref := ceph.ImageSnapshotRef{Pool: from.pool, Namespace: from.namespace, Image: image, Snapshot: r.SourceSnapshot()}
		return images.Clone(ctx, r.BackendName(), ref, spec)
	})
	if errors.Is(err, fault.Exists) {
		// librbd creates the image before it links the image to its parent. An interrupted clone may therefore look complete but contain
		// only zeros. The parent snapshot may also not list it as a child, so that snapshot could be deleted.
		return record.ErrUnsure
	}
	if err != nil {
		return err
	}
	if err := dropOwnSnapshot(ctx, site, r); err != nil {
		return err
	}
	if r.Encryption != nil {
		// The source's key may have been rewrapped since the copy started.
		if err := storeWrappedKey(ctx, images, r); err != nil {
			return err
		}
	}
	return growClone(ctx, images, r)
}

// growClone grows a new clone to the volume's size. If the source grew after its record was read, the volume takes the larger size.
func growClone(ctx context.Context, images ceph.Images, r *record.Record) error {
	size, err := images.Size(ctx, r.BackendName())
	if err != nil {
		return err
	}
	want := imageSize(r, r.Size)
	if size >= want {
		r.Size += size - want
		return nil
	}
	return grow(ctx, images, r, want)
}

// dropOwnSnapshot removes the temporary snapshot that was taken of a volume to clone it to r.
func dropOwnSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error {
	if r.Origin == nil || r.Origin.Kind != record.KindVolume {
		return nil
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

// depthLimit leaves one level for the clones of a volume that is rolled back, because its backups need one.
func depthLimit(r *record.Record) int { return hardDepth - min(1, len(r.Earlier)) }

// tooDeep returns an error if the new clone would exceed hardDepth. It counts the actual parents, because the record stores only an upper
// bound.
func (b *Backend) tooDeep(ctx context.Context, from source, r *record.Record) error {
	depth := 1
	var at ceph.ImageInfo
	err := from.withEitherName(func(image string) (err error) {
		at, err = from.images.Info(ctx, image)
		return err
	})
	for ; err == nil && at.Parent.Image != "" && depth <= hardDepth; depth++ {
		if at.Parent.Pool != from.pool || at.Parent.Namespace != from.namespace {
			break // parents in other pools are not counted
		}
		at, err = from.images.Info(ctx, at.Parent.Image)
	}
	if err != nil {
		return err
	}
	if depth > depthLimit(r) && r.Encryption != nil {
		return fault.New(fault.Exhausted, "cannot clone: the source already has a chain of %d parent images, "+
			"and encrypted images are not flattened "+
			"automatically: unmount the source on all nodes and run `rbd flatten` on its image, or copy its files to a new volume", depth-1)
	}
	if depth > depthLimit(r) {
		return fault.New(fault.Unavailable, "the source already has %d parent images and is being flattened first (this needs the deep-flatten "+
			"feature); the request continues afterwards", depth-1)
	}
	r.Depth = depth
	return nil
}

// Flatten copies the data that the image shares with its parents.
func (b *Backend) Flatten(ctx context.Context, site clustermap.Site, r *record.Record, progress func(done, total uint64)) error {
	images, err := images(ctx, site, r)
	if err != nil {
		return err
	}
	return withSharedImage(ctx, site, images, r.BackendName(), func() error { return images.Flatten(ctx, r.BackendName(), progress) })
}

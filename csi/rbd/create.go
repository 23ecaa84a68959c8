package rbd

import (
	"context"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// Create creates the image. The name is random, so an existing image with that name must come from an interrupted call for the same record.
func (b *Backend) Create(ctx context.Context, site clustermap.Site, r *record.Record) error {
	return explainMissingCaps(b.create(ctx, site, r), r.Context["pool"])
}

func (b *Backend) create(ctx context.Context, site clustermap.Site, r *record.Record) error {
	spec, err := specOf(r.Settings())
	if err != nil {
		return err
	}
	spec.Size = imageSize(r, r.Size)
	images, err := images(ctx, site, r)
	if err != nil {
		return fault.New(fault.Precondition, "%v", err)
	}
	if r.Origin != nil {
		return b.clone(ctx, site, images, r, spec)
	}
	err = images.Create(ctx, r.BackendName(), spec)
	if errors.Is(err, fault.Exists) {
		err = checkComplete(ctx, images, r)
	}
	if err != nil || r.Encryption == nil {
		return err
	}
	return b.writeLUKSHeader(ctx, site, images, r)
}

// checkComplete returns record.ErrUnsure if librbd was interrupted while it created or removed the image. Such an image cannot be opened,
// or it opens but is missing from the pool's list and cannot be cloned. An existing encrypted image always yields ErrUnsure, because a
// second controller could overwrite a header that already protects data.
func checkComplete(ctx context.Context, images ceph.Images, r *record.Record) error {
	_, err := images.Info(ctx, r.BackendName())
	if errors.Is(err, fault.NotFound) || err == nil && r.Encryption != nil {
		return record.ErrUnsure
	}
	if err != nil {
		return err
	}
	names, err := images.List(ctx)
	if err == nil && !slices.Contains(names, r.BackendName()) {
		return record.ErrUnsure
	}
	return err
}

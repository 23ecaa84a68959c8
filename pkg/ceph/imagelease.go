package ceph

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"
)

// ImageLease is the name of the lease that guards formatting and resizing an image. The lease is taken on the image's ImageObject.
const ImageLease = "holdfast.mkfs"

const imageLeaseTTL = 30 * time.Second

// ImageDirectory is the object that lists the images of a pool and namespace. It is created with the first image (rbd(8), "rbd_directory").
const ImageDirectory = "rbd_directory"

// ImageObject returns the name of the object that maps an image's name to its ID (rbd(8), "rbd_id").
func ImageObject(image string) string { return "rbd_id." + image }

// HoldImage runs work while holding the lease on an image. It waits for the lease until ctx is done, and cancels work's context if the
// lease is lost. The Objects handle must be for the image's pool and namespace. The holder is a description of the caller that is shown to
// users. Callers that use different lease names, such as ImageLease, do not block each other.
func HoldImage(ctx context.Context, name string, objects Objects, image, holder string, work func(context.Context) error) error {
	isBusy := false
	hold := Hold{
		Objects: objects, Object: ImageObject(image), Waiting: func() { isBusy = true },
		Lease: Lease{Name: name, Cookie: rand.Text(), Description: holder, TTL: imageLeaseTTL},
	}
	switch err := hold.Take(ctx); {
	case err != nil && isBusy && ctx.Err() != nil:
		return fmt.Errorf("lock image %s, which another client has locked: %w", image, ctx.Err())
	case err != nil:
		return fmt.Errorf("lock image %s: %w", image, err)
	}
	return hold.Run(ctx, work)
}

package node

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/csi/imageio"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// The keys of an image's metadata that record the progress of mkfs. The state is set to "done" before the image is first mounted.
const (
	metaState = "holdfast.mkfs.state"
	metaFS    = "holdfast.mkfs.fs"
	metaNode  = "holdfast.mkfs.node"
	metaImage = "holdfast.mkfs.image" // the image that the other keys refer to; a clone inherits them from its source

	stateStarted = "started"
	stateDone    = "done"
	stateNone    = "none" // the image was published as a raw device
)

// formatting holds the state needed to decide whether an image needs a file system, and to create one under the image's lease.
type formatting struct {
	s             *Server
	cluster       ceph.Cluster
	pool          string
	ns            string
	image         string
	device        string
	backingDevice func() (device string, from int64) // the underlying device, on which unwritten data reads as zeros
	size          storage.Bytes
	want          string // the requested file system; "" for any
	options       string
	readOnly      bool
}

// stateOf returns the progress of mkfs on this image. It ignores inherited metadata, because a clone's snapshot may be older than the
// source's metadata.
func stateOf(meta map[string]string, image string) string {
	if meta[metaImage] != image {
		return ""
	}
	return meta[metaState]
}

// ensure returns the device's file system type, and creates a file system if the image never had one. It never overwrites a signature or
// data. The only exception is an unfinished mkfs that Holdfast itself started on an image that was never mounted (see DESIGN.md).
func (f *formatting) ensure(ctx context.Context) (string, error) {
	images := f.cluster.Images(f.pool, f.ns)
	meta, err := images.Metadata(ctx, f.image)
	if err != nil {
		return "", err
	}
	if imageio.Incomplete(meta) {
		return "", fault.New(fault.Precondition, "image %s/%s contains only part of a disk: "+
			"repeat `holdfast volume create --from-image` to finish it", f.pool, f.image)
	}
	if stateOf(meta, f.image) == stateDone || f.readOnly {
		return f.existing(ctx, meta)
	}
	objects := f.cluster.Objects(f.pool, f.ns)
	fs := ""
	err = ceph.HoldImage(ctx, ceph.ImageLease, objects, f.image, f.s.cfg.NodeID, func(ctx context.Context) error {
		meta, err := images.Metadata(ctx, f.image) // read again under the lease
		if err == nil {
			fs, err = f.decide(ctx, images, meta)
		}
		return err
	})
	return fs, err
}

// existing returns the file system of an image that must not be formatted.
func (f *formatting) existing(ctx context.Context, meta map[string]string) (string, error) {
	found, err := f.s.fs.probe(ctx, f.device)
	if err != nil {
		return "", err
	}
	switch {
	case found.fs != "":
		return f.fits(found.fs)
	case found.what != "":
		return "", fault.New(fault.Precondition, "image %s/%s contains %s, not a file system", f.pool, f.image, found.what)
	case stateOf(meta, f.image) == stateDone:
		return "", fault.New(fault.Precondition, "image %s/%s had a file system (%s, created by node %s) and now has none: its data is lost or "+
			"overwritten; restore it from a snapshot or backup. Holdfast does not reformat it", f.pool, f.image, meta[metaFS], meta[metaNode])
	}
	return "", fault.New(fault.Precondition,
		"image %s/%s has no file system yet and cannot be mounted read-only: mount it read-write once first",
		f.pool, f.image)
}

// fits returns an error if the file system type is unsupported or differs from the requested type.
func (f *formatting) fits(fs string) (string, error) {
	if fs != "ext4" && fs != "xfs" {
		return "", fault.New(fault.Precondition, "image %s/%s contains a file system of type %s, but Holdfast only supports ext4 and xfs",
			f.pool, f.image, fs)
	}
	if f.want != "" && f.want != fs {
		return "", fault.New(fault.Precondition, "image %s/%s contains %s, but fs_type is %s", f.pool, f.image, fs, f.want)
	}
	return fs, nil
}

// decide creates the file system if that is safe. It runs under the image's lease.
func (f *formatting) decide(ctx context.Context, images ceph.Images, meta map[string]string) (string, error) {
	if stateOf(meta, f.image) == stateDone { // the previous holder of the lease has finished mkfs
		return f.existing(ctx, meta)
	}
	found, err := f.s.fs.probe(ctx, f.device)
	if err != nil {
		return "", err
	}
	redo := stateOf(meta, f.image) == stateStarted
	switch {
	case redo && (found.what == "" || found.fs == meta[metaFS]):
		// An mkfs started and the image was never mounted, so the device contains only the leftovers of that mkfs.
		return f.make(ctx, images, true)
	case found.fs != "":
		fs, err := f.fits(found.fs)
		if err != nil {
			return "", err
		}
		return fs, images.SetMetadata(ctx, f.image, map[string]string{
			metaState: stateDone, metaFS: fs, metaNode: f.s.cfg.NodeID, metaImage: f.image,
		})
	case found.what != "":
		return "", fault.New(fault.Precondition, "image %s/%s contains %s: Holdfast will not format it", f.pool, f.image, found.what)
	}
	empty, err := blank(f.backingDevice())
	if err != nil {
		return "", err
	}
	if !empty {
		return "", fault.New(fault.Precondition, "image %s/%s has no known signature, but it contains data: Holdfast will not format it",
			f.pool, f.image)
	}
	return f.make(ctx, images, false)
}

func (f *formatting) make(ctx context.Context, images ceph.Images, force bool) (string, error) {
	fs := f.want
	if fs == "" {
		fs = defaultFS(f.size)
	}
	if fs == "xfs" && f.size < xfsMinimum {
		return "", fault.New(fault.Invalid, "fs_type xfs requires a volume of at least %s, but this volume has %s; use ext4", xfsMinimum, f.size)
	}
	if err := images.SetMetadata(ctx, f.image,
		map[string]string{metaState: stateStarted, metaFS: fs, metaNode: f.s.cfg.NodeID, metaImage: f.image}); err != nil {
		return "", err
	}
	start := time.Now()
	err := f.s.fs.make(ctx, f.device, fs, f.options, force)
	f.s.cfg.Observer.Formatted(fs, time.Since(start), err)
	if err != nil {
		return "", err
	}
	if err := images.SetMetadata(ctx, f.image, map[string]string{metaState: stateDone}); err != nil {
		return "", err
	}
	f.s.cfg.Log.Info("file system created", logging.KeyPool, f.pool, "image", f.image, "fs", fs, logging.KeyTook, time.Since(start))
	return fs, nil
}

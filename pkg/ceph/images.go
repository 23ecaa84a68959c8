package ceph

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// ImageSpec describes a new RBD image. Zero values mean the cluster's defaults.
type ImageSpec struct {
	Size        storage.Bytes
	DataPool    string
	Features    []string // as `rbd create --image-feature` names them
	ObjectSize  storage.Bytes
	StripeUnit  storage.Bytes
	StripeCount uint64
	Metadata    map[string]string
}

// ImageInfo is an image's state.
type ImageInfo struct {
	ID       string // Ceph's internal id; its header object is "rbd_header."+ID
	Size     storage.Bytes
	Features []string
	DataPool int64            // id of the pool that holds the data
	Parent   ImageSnapshotRef // a clone's parent; zero for other images
	Overlap  storage.Bytes    // for a clone, the size of the part that is backed by the parent
	// StripeUnit is the length of the contiguous data in one object. It is the object size, unless the image has custom striping.
	StripeUnit storage.Bytes
}

// ImageSnapshotRef names a snapshot of an image anywhere in the cluster, by the image's current name.
type ImageSnapshotRef struct {
	Pool, Namespace, Image string
	Snapshot               string
}

// ImageSnapshot is a snapshot of an image.
type ImageSnapshot struct {
	Name string
	ID   uint64        // Ceph's ID, which is never reused in the pool
	Size storage.Bytes // the image's size when the snapshot was taken
	// Removed means that the snapshot is hidden, and only exists because clones need it. Name is then a name that Ceph generated.
	Removed bool
	// Unneeded means that the snapshot is Removed and has no clones, but still exists because its removal was interrupted. Calling
	// RemoveSnapshot with this Name finishes the removal.
	Unneeded bool
}

// TrashedImage is an image that was moved to the trash.
type TrashedImage struct {
	ID    string // Ceph's ID; the trash can contain two images with the same name
	Name  string // the image's former name
	Since time.Time
}

// Extent is a part of an image, in bytes.
type Extent struct {
	Offset, Length uint64
	Zero           bool // the extent now reads as zeros
}

// Watcher is a client that has the image open.
type Watcher struct {
	Address string // "10.0.0.1:0/123456"
	Client  int64
}

// OpenImage is an image that stays open for many reads and writes. It is safe for concurrent use. Close it exactly once. Closing removes
// its watch, and also closes the connection if that connection was retired.
type OpenImage interface {
	// Size returns the size at the time of opening.
	Size() storage.Bytes
	// ReadAt fills p from a byte offset. Unwritten parts are zeros. It returns fault.Range beyond the end. After an error the call may
	// still be writing to p.
	ReadAt(ctx context.Context, p []byte, offset uint64) error
	// WriteAt returns once p is on the OSDs. It returns fault.Range beyond the end, and fault.Unsupported for a snapshot. After an error
	// the call may still be reading p, and any part of p may have been written.
	WriteAt(ctx context.Context, p []byte, offset uint64) error
	// Discard frees an extent of less than 2 GiB. librbd may skip its unaligned ends, which then keep their content.
	Discard(ctx context.Context, offset uint64, length int) error
	Close() error
}

// Images gives access to the RBD images of one pool and RADOS namespace.
type Images interface {
	// Create creates an image. It returns fault.Exists if the name is taken, and fault.Invalid if Ceph refuses a feature or the size.
	Create(ctx context.Context, name string, spec ImageSpec) error
	Info(ctx context.Context, name string) (ImageInfo, error)
	// Size returns the same size as Info at a tenth of the cost, because it reads the header without opening the image. It may also succeed
	// for the leftovers of an interrupted creation.
	Size(ctx context.Context, name string) (storage.Bytes, error)
	// HasLock reports whether an image has the feature exclusive-lock, at the cost of Size. EnableLock adds the feature.
	HasLock(ctx context.Context, name string) (bool, error)
	EnableLock(ctx context.Context, name string) error
	Resize(ctx context.Context, name string, size storage.Bytes) error
	// Grow is like Resize, but never shrinks the image.
	Grow(ctx context.Context, name string, size storage.Bytes) error
	// Remove deletes an image. It returns fault.Busy while a client watches the image (for up to half a minute after the client died), or
	// while the image has snapshots, including hidden ones that clones need.
	Remove(ctx context.Context, name string) error
	// Watchers lists the clients that have the image open, other than this connection.
	Watchers(ctx context.Context, name string) ([]Watcher, error)
	// Unused returns fault.Busy if another client has the image open, and fault.Precondition if the image belongs to an RBD group. As a
	// side effect, it makes the cluster drop the watches of dead clients.
	Unused(ctx context.Context, name string) error
	// Group returns the RBD group that an image belongs to.
	Group(ctx context.Context, name string) (GroupRef, error)
	Metadata(ctx context.Context, name string) (map[string]string, error)
	SetMetadata(ctx context.Context, name string, pairs map[string]string) error
	List(ctx context.Context) ([]string, error)
	// Open opens an image for reading and writing, or a snapshot for reading. A writer takes the image's exclusive lock, if it has that
	// feature, and waits up to half a minute for the lock of a dead client.
	Open(ctx context.Context, name, snapshot string) (OpenImage, error)
	// Write writes data at offset (bytes) of an image's content.
	Write(ctx context.Context, name string, offset uint64, data []byte) error

	// Rename renames an image, with its snapshots and clones. It returns fault.Exists if another image has the name. It finishes an
	// interrupted rename that left both names.
	Rename(ctx context.Context, name, to string) error
	// CreateSnapshot returns fault.Exists if the image has a snapshot of that name. Like all operations that take the exclusive lock
	// (Resize, Rename, RemoveSnapshot, Trash), it waits up to half a minute if the lock's owner is dead or hung. Then librbd breaks the lock
	// and blocklists that client.
	CreateSnapshot(ctx context.Context, name, snapshot string) error
	// RemoveSnapshot removes a snapshot. A snapshot that clones still need is hidden instead, and freed with the last clone. RemoveSnapshot
	// returns fault.NotFound if the image or snapshot is gone. If an earlier removal was interrupted, it finishes that removal and then
	// returns fault.NotFound too.
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	// Snapshots lists the snapshots of an image, including hidden ones that clones need.
	Snapshots(ctx context.Context, name string) ([]ImageSnapshot, error)
	// SnapshotCount returns the number of snapshots that Snapshots would list. It reads the header without opening the image.
	SnapshotCount(ctx context.Context, name string) (int, error)
	// Clone creates an image from a snapshot, which may be in another pool or namespace and needs no protection (clone format 2). It
	// ignores spec.Size and spec.Metadata: a clone has the snapshot's size and the parent's metadata. It does not inherit the data pool. It
	// returns fault.NotFound if the snapshot does not exist, and fault.Exists if the name is taken.
	//
	// Clone is not atomic. After an interruption, the image may be impossible to open, may lack its parent and read as zeros, or may be
	// missing from its parent snapshot's list of children, so that the snapshot can be deleted. So after an unknown outcome, remove the image
	// and clone it again.
	Clone(ctx context.Context, name string, from ImageSnapshotRef, spec ImageSpec) error
	// Flatten copies the data that a clone shares with its parent, and removes the link. It does nothing for an image without a parent.
	// After an interruption, the next call resumes. progress may be nil; it receives the number of finished objects and the total.
	Flatten(ctx context.Context, name string, progress func(done, total uint64)) error
	// Sparsify frees zero-filled blocks.
	Sparsify(ctx context.Context, name string) error
	// Diff calls fn for each extent in the byte range [from, to) that changed between the snapshot named since and the one named snapshot.
	// An end offset of 0 means the end of the image, and an empty snapshot name means the current image. An empty since name reports all
	// allocated extents, including data from a clone's parent. Extents are in ascending order, unless the image has custom striping. An
	// error from fn stops Diff and is returned.
	Diff(ctx context.Context, name, since, snapshot string, from, to uint64, fn func(Extent) error) error

	// Trash moves an image to the trash, in a time that does not depend on its size. It returns fault.Busy while a client watches the
	// image, and fault.Precondition while the image is in an RBD group.
	Trash(ctx context.Context, name string) error
	// Trashed lists the images in the trash, and RemoveTrashed frees one of them. RemoveTrashed returns fault.Busy while the image is
	// watched or has clones, and fault.Precondition while it has visible snapshots.
	Trashed(ctx context.Context) ([]TrashedImage, error)
	RemoveTrashed(ctx context.Context, id string) error
	// Restore moves an image out of the trash under a name. It returns fault.Exists if the name is taken, and fault.NotFound if the image
	// is not in the trash.
	Restore(ctx context.Context, id, name string) error
}

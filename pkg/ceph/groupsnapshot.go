package ceph

import (
	"context"
	"time"
)

// ImageRef names an image and its pool. The image is in the same RADOS namespace as the ImageGroups that the reference is passed to.
type ImageRef struct{ Pool, Image string }

// ImageGroups takes crash-consistent snapshots of several images. It creates an RBD group in its pool and RADOS namespace for each set of
// images. The images may be in any pool, but must be in the same namespace.
type ImageGroups interface {
	// Supported returns fault.Unsupported if Ceph's client library cannot clone such snapshots (before Ceph 19). The release of the cluster
	// does not matter.
	Supported(ctx context.Context) error
	// Snapshot takes a snapshot of each image while writes to all of them are blocked, and returns the snapshots' common name.
	// Images.Clone, Diff and Open accept that name; RemoveSnapshot does not. The images need the feature exclusive-lock. Snapshot returns
	// fault.Precondition if an image is in another group, and fault.Exists if this group exists. After an error or an interruption, Remove
	// cleans up.
	Snapshot(ctx context.Context, group string, images []ImageRef) (snapshot string, err error)
	// Remove removes a group with its snapshots, or returns fault.NotFound. Clones of the snapshots are not affected.
	Remove(ctx context.Context, group string) error
	// Leave removes an image from a group, and keeps the group's snapshots. It is idempotent.
	Leave(ctx context.Context, group string, image ImageRef) error
}

// GroupRef names an RBD group. The zero value means no group.
type GroupRef struct{ Pool, Group string }

// Quiescer blocks the writes of CephFS clients, so that several subvolumes can be snapshotted consistently.
type Quiescer interface {
	// CanQuiesce returns fault.Unsupported before Ceph 19.
	CanQuiesce(ctx context.Context) error
	// Quiesce blocks writes to the subvolumes, and returns once no client can write. Writes stay blocked until Resume is called with the
	// same set name. The time limit ensures that the clients continue even if the caller dies. Quiesce returns fault.Unsupported before
	// Ceph 19.
	Quiesce(ctx context.Context, set string, subvolumes []string, limit time.Duration) error
	// Resume unblocks the clients. It returns fault.Aborted if the limit had already expired.
	Resume(ctx context.Context, set string) error
}

package controller

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Backend stores the volumes of one driver. Its methods are idempotent: after a crash, each is called again with the same record.
type Backend interface {
	Driver() storage.Driver

	// Close stops the work in the background, and waits for it.
	Close()

	// Check validates StorageClass parameters without a cluster. Its error is fault.Invalid, and names the parameter, its value and the
	// allowed values.
	Check(parameters map[string]string) error

	// Round returns the size that a volume of at least size bytes will have.
	Round(size storage.Bytes) storage.Bytes

	// Plan sets PoolID and Context in a new volume's record. It is called before anything is created. The error is fault.Invalid for
	// a missing pool or file system, and fault.Exhausted for a full one.
	Plan(ctx context.Context, site clustermap.Site, r *record.Record) error

	// Create creates or completes the volume that the record describes, and fills in r.Context. A volume with an Origin has the source's
	// content. It returns record.ErrCopying while a copy continues in the background, and the next call waits for it again.
	Create(ctx context.Context, site clustermap.Site, r *record.Record) error

	// IsCopied reports whether a volume that is being created or rolled back no longer needs its source.
	IsCopied(ctx context.Context, site clustermap.Site, r *record.Record) (bool, error)

	// Delete makes the record's volume inaccessible, and leaves slow work to Reap. It succeeds if the volume is already gone, but fails if
	// the pool or file system is unreadable. Snapshots, and volumes created from them, survive. Two errors mean that nothing was removed:
	// fault.Busy while clients use the volume, and cephcsi.ErrUntouched if the volume could not be confirmed to match ceph-csi's journal.
	Delete(ctx context.Context, site clustermap.Site, r *record.Record) error

	// Adopt builds the record of a volume or snapshot that ceph-csi created, and changes nothing. The error is fault.NotFound if ceph-csi's
	// journal lacks the handle, and fault.Precondition if adoption is impossible. If the image is gone, the record's state is Deleting.
	Adopt(ctx context.Context, site clustermap.Site, kind string, h volumeid.Handle) (*record.Record, error)

	// Adoptable returns the handles of the volumes or snapshots in ceph-csi's journal. The handles use the cluster's first alias.
	Adoptable(ctx context.Context, site clustermap.Site, kind string) ([]volumeid.Handle, error)

	// Expand grows the volume to at least size bytes. onNode reports whether the node must expand it too.
	Expand(ctx context.Context, site clustermap.Site, r *record.Record, size storage.Bytes) (onNode bool, err error)

	// Snapshot takes the snapshot that r describes from the volume in r.Origin, and fills in r.Context. If a snapshot with that name
	// exists, it is reused. Snapshot returns fault.NotFound if the volume is gone, and fault.Exhausted if the volume has reached the
	// snapshot limit. The boolean result is true if flattening the volume's clones would reduce its number of snapshots (see Flatten).
	Snapshot(ctx context.Context, site clustermap.Site, r *record.Record) (crowded bool, err error)

	// DeleteSnapshot removes the snapshot; volumes created from it survive. It succeeds if the snapshot is already gone. It removes nothing
	// and returns fault.Busy while Ceph clones the snapshot. It removes nothing and returns cephcsi.ErrUntouched if the snapshot could
	// not be confirmed to match ceph-csi's journal, or if ceph-csi's snapshot-backed volumes use it.
	DeleteSnapshot(ctx context.Context, site clustermap.Site, r *record.Record) error

	// CanSnapshotTogether returns fault.Unsupported if SnapshotTogether can never work on this site.
	CanSnapshotTogether(ctx context.Context, site clustermap.Site) error

	// SnapshotTogether takes the snapshots of a group's members at one point in time, and completes their records. It is never called twice
	// for one group: after an error or an interruption, DeleteTogether removes the partial result.
	SnapshotTogether(ctx context.Context, site clustermap.Site, group *record.Record, members []*record.Record) error

	// DeleteTogether removes the snapshots of a group; volumes created from them survive. It ignores snapshots that are already gone, and
	// returns fault.Busy while a snapshot is being cloned.
	DeleteTogether(ctx context.Context, site clustermap.Site, group *record.Record, members []*record.Record) error

	// Flatten makes a clone independent of its source, and calls progress as it proceeds. After an interruption, the next call resumes the
	// work.
	Flatten(ctx context.Context, site clustermap.Site, r *record.Record, progress func(done, total uint64)) error

	// Reap frees as much space of deleted volumes and snapshots as possible. It uses the callback to check whether the volume with a given
	// incarnation was deleted. It returns true if some space cannot be freed until a client releases it.
	Reap(ctx context.Context, site clustermap.Site, deleted func(ctx context.Context, incarnation string) (bool, error)) (more bool, err error)

	// Present checks cheaply whether the volumes or snapshots of many records exist. It returns one error per record: nil if it exists,
	// record.ErrMissing if it does not, and any other error if that is unknown.
	Present(ctx context.Context, site clustermap.Site, records []*record.Record) []error

	// PresentIn is like Present, but reuses the listings in places, and adds new ones to it.
	PresentIn(ctx context.Context, site clustermap.Site, records []*record.Record, places record.Places[record.Location]) []error

	// Condition inspects one volume in Ceph.
	Condition(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Condition, error)

	// Locate returns the current directory of a volume's files in its file system, or "" if the volume has none.
	Locate(ctx context.Context, site clustermap.Site, r *record.Record) (string, error)

	// Capacity returns how many bytes of user data can still be provisioned with the parameters, not counting replicas.
	Capacity(ctx context.Context, site clustermap.Site, parameters map[string]string) (storage.Bytes, error)

	// Holdings lists all objects whose names follow Holdfast's naming scheme, in every location that the site's Ceph user may read.
	Holdings(ctx context.Context, site clustermap.Site) (record.Holdings, error)

	// Look reads h's object from Ceph and fills in the fields that Holdings leaves empty.
	Look(ctx context.Context, site clustermap.Site, h *record.Holding) error

	// Discard removes an image, subvolume or snapshot that has no record, in the same way as Delete and DeleteSnapshot. While clients use
	// the object, Discard returns fault.Busy and removes nothing. It succeeds if the object is already gone.
	Discard(ctx context.Context, site clustermap.Site, h record.Holding) error

	// Rewrap wraps the key of an encrypted volume or snapshot again, and updates r. It returns fault.Precondition if the object is not
	// encrypted, and fault.Denied if no passphrase decrypts the key.
	Rewrap(ctx context.Context, site clustermap.Site, r *record.Record) error

	// Allocated returns the bytes that a volume uses before replication, including those that it shares with its source.
	Allocated(ctx context.Context, site clustermap.Site, r *record.Record) (storage.Bytes, error)

	// Sparsify frees the zeroed blocks of a volume. The error is fault.Unsupported if the driver's volumes cannot be sparsified.
	Sparsify(ctx context.Context, site clustermap.Site, r *record.Record) error
}

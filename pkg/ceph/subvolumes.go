package ceph

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// SubvolumeSpec describes a new CephFS subvolume.
type SubvolumeSpec struct {
	Size     storage.Bytes // the quota
	DataPool string        // empty: the file system's default
	Mode     uint32        // mode of the root directory
}

// SubvolumeInfo is a subvolume's state. For a subvolume that is not usable, only State is set.
type SubvolumeInfo struct {
	Path     string        // relative to the file system's root
	Quota    storage.Bytes // 0 means no quota
	Used     storage.Bytes
	DataPool string
	State    string // "complete" when usable; SubvolumeRetained, or another CloneState
}

// SubvolumeRetained is the state of a removed subvolume whose snapshots were kept.
const SubvolumeRetained = "snapshot-retained"

// SubvolumeSnapshot names a snapshot of a subvolume of the same file system and group.
type SubvolumeSnapshot struct {
	Subvolume, Snapshot string
}

// CloneState is the state of the copy of a snapshot into a new subvolume.
type CloneState string

// The states of a copy. The last three are final.
const (
	ClonePending    CloneState = "pending"
	CloneInProgress CloneState = "in-progress"
	CloneComplete   CloneState = "complete"
	CloneFailed     CloneState = "failed"
	CloneCanceled   CloneState = "canceled"
)

// Running reports whether the copy is pending or in progress.
func (s CloneState) Running() bool { return s == ClonePending || s == CloneInProgress }

// CloneStatus is the state of a copy.
type CloneStatus struct {
	State   CloneState
	Percent int    // -1 if the cluster does not report progress (before Squid)
	Reason  string // why the copy failed
}

// Subvolumes gives access to the CephFS subvolumes of one file system and group.
type Subvolumes interface {
	// Create creates a subvolume, and its group if necessary. If the subvolume exists, Ceph applies the requested quota and mode and
	// returns no error. Do not reuse the name of a retired subvolume: Ceph would put the new one next to the old snapshots.
	Create(ctx context.Context, name string, spec SubvolumeSpec) error
	// CreateDirectly creates a subvolume with a new name by writing to the file system, and returns its path. By contrast, Create goes
	// through the manager, which runs one command at a time.
	//
	// CreateDirectly returns fault.Unsupported and creates nothing if the user may not write to the group, or if Ceph's layout is unknown.
	// It also returns fault.Unsupported until this process has inspected a subvolume that the manager created in the group; the next call of
	// Create does that. Any other error may leave a partial subvolume, which Remove deletes.
	CreateDirectly(ctx context.Context, name string, spec SubvolumeSpec) (path string, err error)
	Info(ctx context.Context, name string) (SubvolumeInfo, error)
	// Resize sets the quota. It first reads the current quota, and returns fault.Range if size is smaller. It overwrites a concurrent
	// change.
	Resize(ctx context.Context, name string, size storage.Bytes) error
	// SetQuota raises or lowers the quota with one manager command, for callers that know the current one. It returns fault.Invalid if the
	// files already take more than size.
	SetQuota(ctx context.Context, name string, size storage.Bytes) error
	// Remove deletes a subvolume, even if clients have it mounted. It returns fault.Busy while the subvolume has snapshots or is the target
	// of a copy.
	Remove(ctx context.Context, name string) error
	List(ctx context.Context) ([]string, error)

	// Retire removes a subvolume but retains its snapshots. The remains of the subvolume are removed with its last snapshot, or at once if
	// it has no snapshots.
	Retire(ctx context.Context, name string) error
	// CreateSnapshot fails with fault.Exists if there is a snapshot of that name.
	CreateSnapshot(ctx context.Context, name, snapshot string) error
	// EnsureSnapshot takes a snapshot with one manager command. It succeeds and changes nothing if there is a snapshot of that name.
	EnsureSnapshot(ctx context.Context, name, snapshot string) error
	// RemoveSnapshot removes a snapshot, or returns fault.Busy while the snapshot is being copied into clones. Removing the last snapshot
	// of a retired subvolume also removes the subvolume, either at once or after its data has been purged. If that step was interrupted,
	// call Remove to finish it, or call RemoveSnapshot with any snapshot name.
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	Snapshots(ctx context.Context, name string) ([]string, error)
	// Copies lists the clones that a snapshot is being copied into. Ceph reports a clone as complete shortly before it leaves this list. A
	// clone that is removed in between stays listed forever, and the snapshot can no longer be removed.
	Copies(ctx context.Context, name, snapshot string) ([]string, error)
	// Clone starts to copy a snapshot into a new subvolume with the snapshot's quota. The source may be retired. Only spec.DataPool is
	// used. Clone returns before the copy is done: see CloneStatus. It returns fault.Exists if the name is taken, even by the leftovers of
	// another copy.
	Clone(ctx context.Context, name string, from SubvolumeSnapshot, spec SubvolumeSpec) error
	// CloneStatus returns the progress of a copy. It reports CloneComplete for a subvolume that is not a clone, and returns fault.NotFound
	// for a retired clone.
	CloneStatus(ctx context.Context, name string) (CloneStatus, error)
	// CancelClone stops a running copy, or returns fault.Precondition if there is none. Remove deletes the partial copy.
	CancelClone(ctx context.Context, name string) error

	// CopyAttributes returns the work of completing a clone that no client uses. Ceph's clone lacks extended attributes, ACLs, special files
	// and fractions of seconds, and has separate files for hard links. Both paths are relative to the file system's root. The work needs a
	// user that may change the group's files, as a node's user may.
	CopyAttributes(snapshot, clone string) AttributeCopy
	// ChangedFiles finds the files that were written between two snapshots, without reading them or trusting their times. It takes the
	// paths of the volume's root in both snapshots, relative to the file system's root. The later path may be the volume's root itself, if
	// no client has the volume mounted. It needs a user that may read the group's files, as a node's user may.
	//
	// ChangedFiles returns fault.NotFound if a snapshot is deleted before it has finished. It adds to progress for each object that it has
	// compared, also after ctx is done.
	ChangedFiles(ctx context.Context, since, snapshot string, progress *atomic.Int64) (FileChanges, error)
	Quiescer
}

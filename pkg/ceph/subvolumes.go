package ceph

import (
	"context"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// SubvolumeSpec describes a new CephFS subvolume.
type SubvolumeSpec struct {
	Size     storage.Bytes // the quota; 0 means none
	DataPool string        // empty: the file system's default
	Mode     uint32        // mode of the root directory
}

// SubvolumeInfo is a subvolume's state. For a subvolume that is not usable, only State is set.
type SubvolumeInfo struct {
	Path     string        // relative to the file system's root
	Quota    storage.Bytes // 0 means no quota
	Used     storage.Bytes
	DataPool string
	State    string // SubvolumeComplete, SubvolumeRetained, or the state of an unfinished clone of Ceph's manager
}

// The states of a subvolume.
const (
	SubvolumeComplete = "complete"
	SubvolumeRetained = "snapshot-retained" // it was removed, but its snapshots were kept
)

// SubvolumeSnapshot names a snapshot of a subvolume of the same file system and group.
type SubvolumeSnapshot struct {
	Subvolume, Snapshot string
}

// CopySpec describes the copy of a snapshot into a new subvolume.
type CopySpec struct {
	From SubvolumeSnapshot
	// Name and Path are those of the new subvolume, which is empty and has no quota.
	Name, Path string
	// Quota applies unless the snapshot's is larger.
	Quota storage.Bytes
}

// CopyProgress counts what a running copy has done.
type CopyProgress struct {
	Files, Bytes atomic.Int64
	Total        atomic.Int64 // Ceph's estimate of the bytes, or 0
}

// Subvolumes gives access to the CephFS subvolumes of one file system and group.
type Subvolumes interface {
	// Create creates a subvolume, and its group if necessary, and returns the path of its files. If the subvolume exists, Ceph applies the
	// requested quota and mode and returns no error. An error may leave a partial subvolume, which Remove deletes. Do not reuse the name of a
	// retired subvolume: Ceph would put the new one next to the old snapshots.
	Create(ctx context.Context, name string, spec SubvolumeSpec) (path string, err error)
	Info(ctx context.Context, name string) (SubvolumeInfo, error)
	// Resize sets the quota. It first reads the current quota, and returns fault.Range if size is smaller. It overwrites a concurrent
	// change.
	Resize(ctx context.Context, name string, size storage.Bytes) error
	// SetQuota raises or lowers the quota, for callers that know the current one. It returns fault.Invalid if the files
	// already take more than size.
	SetQuota(ctx context.Context, name string, size storage.Bytes) error
	// Remove deletes a subvolume, even if clients have it mounted. It returns fault.Busy while the subvolume has snapshots. If Ceph's manager
	// is cloning into the subvolume, Remove and Retire cancel that. No snapshot of the subvolume may be taken at the same time.
	Remove(ctx context.Context, name string) error
	// Purge frees the space of the removed subvolumes of all groups, where Ceph's manager does not. It reports whether it must be repeated.
	Purge(ctx context.Context) (more bool, err error)
	List(ctx context.Context) ([]string, error)

	// Retire removes a subvolume but retains its snapshots. The remains of the subvolume are removed with its last snapshot, or at once if
	// it has no snapshots.
	Retire(ctx context.Context, name string) error
	// IsRetired reports whether Retire has succeeded. On a full cluster, Retire may not change the state that Info returns.
	IsRetired(ctx context.Context, name string) (bool, error)
	// EnsureSnapshot takes a snapshot. It succeeds and changes nothing if there is a snapshot of that name.
	EnsureSnapshot(ctx context.Context, name, snapshot string) error
	// RemoveSnapshot removes a snapshot, or returns fault.Busy while Ceph's manager is cloning the snapshot. Removing the last snapshot
	// of a retired subvolume also removes the subvolume, either at once or after its data has been purged. If that step was interrupted,
	// call Remove to finish it, or call RemoveSnapshot with any snapshot name.
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	Snapshots(ctx context.Context, name string) ([]string, error)

	// Copy copies a snapshot's files with all their attributes, and returns when they are stored. Its last step sets the quota, so a target
	// with a quota is complete. The source may be retired. Copy needs a user that may read and write the group's files, and set their
	// layouts. It returns fault.NotFound if the snapshot is deleted meanwhile. A name can be the target only once.
	Copy(ctx context.Context, spec CopySpec, progress *CopyProgress) error
	// CheckCopyCaps returns fault.Denied if the user may not read the group's files.
	CheckCopyCaps(ctx context.Context) error
	// EvictCopier stops a Copy into the named subvolume that another process runs, or ran until it died.
	EvictCopier(ctx context.Context, name string) error
	// ChangedFiles finds the files that were written between two snapshots, without reading them or trusting their times. It takes the
	// paths of the volume's root in both snapshots, relative to the file system's root. The later path may be the volume's root itself, if
	// no client has the volume mounted. It needs a user that may read the group's files, as a node's user may.
	//
	// ChangedFiles returns fault.NotFound if a snapshot is deleted before it has finished. It adds to progress for each object that it has
	// compared, also after ctx is done.
	ChangedFiles(ctx context.Context, since, snapshot string, progress *atomic.Int64) (FileChanges, error)
	Quiescer
}

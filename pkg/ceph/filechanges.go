package ceph

import (
	"context"
	"sync/atomic"
)

// FileComparer finds the files that were written between two snapshots of a subvolume, without reading them or trusting their times. An
// implementation of Subvolumes may also implement this interface. It needs a user that may read the group's files, as a node's user may.
type FileComparer interface {
	// ChangedFiles takes the paths of the volume's root in both snapshots, relative to the file system's root. It returns fault.NotFound if
	// a snapshot is deleted before it has finished. It adds to progress for each object that it has compared, also after ctx is done.
	// The later path may be the volume's root itself, if no client has the volume mounted.
	ChangedFiles(ctx context.Context, since, snapshot string, progress *atomic.Int64) (FileChanges, error)
}

// FileChanges lists the regular files of a snapshot whose data may differ from that in an earlier snapshot. A file that was only truncated
// or extended may be missing, because its size shows the change.
type FileChanges struct {
	Root   uint64   // the inode number of the volume's root
	Inodes []uint64 // sorted
}

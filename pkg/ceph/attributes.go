package ceph

import "context"

// AttributeCopier completes the clone of a subvolume's snapshot. Ceph's clone lacks extended attributes, ACLs, special files and fractions
// of seconds, and has separate files for hard links. An implementation of Subvolumes may also implement this interface. It needs a user
// that may change the group's files, as a node's user may.
type AttributeCopier interface {
	// CopyAttributes returns the work of adding all that to a clone that no client uses. Both paths are relative to the file system's root.
	CopyAttributes(snapshot, clone string) AttributeCopy
}

// AttributeCopy is the progress of an AttributeCopier. It holds no resources, and a new one may repeat its work.
type AttributeCopy interface {
	// Continue works until all is copied or ctx is done. It returns the number of entries that cannot be copied exactly.
	Continue(ctx context.Context) (inexact int, err error)
}

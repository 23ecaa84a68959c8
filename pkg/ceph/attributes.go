package ceph

import "context"

// AttributeCopy is the progress of Subvolumes.CopyAttributes. It holds no resources, and a new one may repeat its work.
type AttributeCopy interface {
	// Continue works until all is copied or ctx is done. It returns the number of entries that cannot be copied exactly.
	Continue(ctx context.Context) (inexact int, err error)
}

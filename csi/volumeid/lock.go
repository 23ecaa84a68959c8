package volumeid

// An RBD image without the feature exclusive-lock gets a snapshot although a writer that is cut off has not heard of it. The writer's
// delayed writes then enter that snapshot, and no later difference lists them. These keys of a record's context track that.
const (
	// Unlocked marks a snapshot that was taken without the lock.
	Unlocked = "csi.storage.k8s.io/holdfast/unlocked"
	// LockedSince is the time at which the driver enabled the lock of a volume. Its snapshots inherit it.
	LockedSince = "csi.storage.k8s.io/holdfast/locked-since"
)

// HasExactDiff reports whether Ceph lists all writes between two snapshots with these contexts. The base may be older than the marks, so
// the target counts too.
func HasExactDiff(base, target map[string]string) bool {
	return base[Unlocked] == "" && target[Unlocked] == "" && base[LockedSince] == target[LockedSince]
}

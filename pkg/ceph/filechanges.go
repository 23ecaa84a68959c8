package ceph

// FileChanges lists the regular files of a snapshot whose data may differ from that in an earlier snapshot. A file that was only truncated
// or extended may be missing, because its size shows the change.
type FileChanges struct {
	Root   uint64   // the inode number of the volume's root
	Inodes []uint64 // sorted
}

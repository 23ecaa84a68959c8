package vdisk

// identity distinguishes a file from others with the same name, by its inode number and creation time. Inode numbers alone are reused.
type identity struct {
	Inode uint64 `json:"inode"`
	// Time is the creation time (statx(2), STATX_BTIME) in nanoseconds since 1970. If the file system does not record it, Time is the time
	// of the last change, so on such a file system a modified file counts as a different file.
	Time int64 `json:"time"`
	// Bytes is the file's size, and Changed is its modification time in nanoseconds since 1970.
	Bytes   int64 `json:"bytes"`
	Changed int64 `json:"changed"`
}

// is reports whether two identities are the same file, regardless of later writes.
func (i identity) is(other identity) bool { return i.Inode == other.Inode && i.Time == other.Time }

// Package filetree describes access to the files of a CephFS volume without a mount. It has no implementation, and imports no cgo.
package filetree

import (
	"context"
	"io"
)

// Opener is implemented by the subvolume groups of a real cluster.
type Opener interface {
	// WithFiles calls work with the files below a directory, which is relative to the file system's root. Once ctx is done, it still
	// waits for work, unless a call into Ceph hangs.
	WithFiles(ctx context.Context, dir string, work func(Tree) error) error
}

// MountFinder is implemented by the subvolume groups of a real cluster.
type MountFinder interface {
	// MountedBy returns the IP addresses of the clients that have mounted a directory, or one below it. It needs all caps for the MDS.
	// A client that has crashed is listed until its eviction, which takes five minutes by default.
	MountedBy(ctx context.Context, dir string) ([]string, error)
}

// The types of files, as in the mode of stat(2).
const (
	TypeMask        = 0o170000
	Socket          = 0o140000
	Symlink         = 0o120000
	Regular         = 0o100000
	BlockDevice     = 0o060000
	Directory       = 0o040000
	CharacterDevice = 0o020000
	Pipe            = 0o010000
)

// MaxDevice is the largest device number that go-ceph can create.
const MaxDevice = 1<<16 - 1

// Time is a time since 1970.
type Time struct{ Seconds, Nanoseconds int64 }

// Entry is the result of lstat(2).
type Entry struct {
	Name                string
	Mode, UID, GID      uint32
	Links               uint32
	Inode, Size, Device uint64
	Modified, Changed   Time
}

// Type returns one of the types of files.
func (e Entry) Type() uint32 { return e.Mode & TypeMask }

// Reader reads with root's permissions. No method follows a symbolic link at the end of a path.
type Reader interface {
	// Stat returns fault.NotFound for a missing file.
	Stat(path string) (Entry, error)
	// List calls fn for each entry of a directory, in any order.
	List(dir string, fn func(Entry) error) error
	Readlink(path string) (string, error)
	// Xattrs returns the extended attributes, including ACLs.
	Xattrs(path string) (map[string]string, error)
	// Open opens a file that is not a symbolic link, with the flags of package os.
	Open(path string, flags int) (File, error)
	// CheckSnapshots returns fault.NotFound if a snapshot that was read has been deleted. Its files may have seemed empty or missing.
	CheckSnapshots() error
}

// Writer changes directories.
type Writer interface {
	// Create creates an entry of any type except a regular file. target is that of a symbolic link.
	Create(path string, e Entry, target string) error
	// Link adds a name to a file that is not a symbolic link.
	Link(existing, path string) error
	// Remove removes a file or an empty directory.
	Remove(path string, isDirectory bool) error
	// Sync waits until all changes are stored.
	Sync() error
}

// AttributeWriter changes the attributes of files.
type AttributeWriter interface {
	Chown(path string, uid, gid uint32) error
	// SetModeAndTime must not be called for a symbolic link.
	SetModeAndTime(path string, mode uint32, modified Time) error
	SetXattr(path, name, value string) error
	RemoveXattr(path, name string) error
}

// Tree is a directory with everything below it.
type Tree interface {
	Reader
	Writer
	AttributeWriter
	// Usage returns the approximate sum of the sizes below a directory.
	Usage(dir string) (uint64, error)
	// SetQuota limits that sum. Zero removes the limit.
	SetQuota(dir string, bytes uint64) error
}

// File is an open file. ReadAt may return fewer bytes without an error, and returns io.EOF at the end.
type File interface {
	io.Closer
	ReadAt(into []byte, offset int64) (int, error)
	WriteAt(data []byte, offset int64) (int, error)
	Truncate(size int64) error
	Sync() error
}

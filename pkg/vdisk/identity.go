package vdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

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

func identityOf(file *os.File) (identity, error) {
	return statIdentity(int(file.Fd()), "", unix.AT_EMPTY_PATH)
}

// identityAt returns the identity of path, without following a symbolic link.
func identityAt(path string) (identity, error) {
	return statIdentity(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW)
}

func statIdentity(folder int, path string, flags int) (identity, error) {
	var s unix.Statx_t
	if err := unix.Statx(folder, path, flags, unix.STATX_INO|unix.STATX_SIZE|unix.STATX_BTIME|unix.STATX_MTIME, &s); err != nil {
		return identity{}, &os.PathError{Op: "statx", Path: path, Err: err}
	}
	born := s.Mtime
	if s.Mask&unix.STATX_BTIME != 0 {
		born = s.Btime
	}
	return identity{Inode: s.Ino, Time: nanoseconds(born), Bytes: int64(s.Size), Changed: nanoseconds(s.Mtime)}, nil
}

func nanoseconds(at unix.StatxTimestamp) int64 { return at.Sec*1e9 + int64(at.Nsec) }

package vdisk

import (
	"os"

	"golang.org/x/sys/unix"
)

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

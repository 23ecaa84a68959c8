//go:build linux || darwin

package osfile

import (
	"cmp"
	"errors"
	"io"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// NonBlock is the flag with which opening a FIFO or a device does not block.
const NonBlock = unix.O_NONBLOCK

// MovesOpenFiles reports whether a file can be renamed or removed while it is open.
const MovesOpenFiles = true

// LockRange takes a record lock on some bytes of a file until UnlockRange. It reports false if another process has a conflicting lock.
func LockRange(file *os.File, from, length int64) bool {
	lock := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart, Start: from, Len: length}
	err := unix.FcntlFlock(file.Fd(), setLock, &lock)
	return !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EACCES)
}

// UnlockRange releases the lock of LockRange. Closing the file would not while a forked child shares it (see package filelock).
func UnlockRange(file *os.File, from, length int64) {
	_ = unix.FcntlFlock(file.Fd(), setLock, &unix.Flock_t{Type: unix.F_UNLCK, Whence: io.SeekStart, Start: from, Len: length})
}

// Extent reports whether a file has data or a hole at an offset, and where that ends. If the system cannot tell, everything is data.
func Extent(file *os.File, off int64) (data bool, end int64, err error) {
	next, err := unix.Seek(int(file.Fd()), off, unix.SEEK_DATA)
	switch {
	case errors.Is(err, unix.ENXIO):
		return false, math.MaxInt64, nil
	case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOTSUP), errors.Is(err, unix.ENOTTY): // a device, or FAT on macOS
		return true, math.MaxInt64, nil
	case err != nil || next > off:
		return false, next, err
	}
	end, err = unix.Seek(int(file.Fd()), off, unix.SEEK_HOLE)
	return true, end, err
}

// MakeSparse does nothing, because any file can have holes on Unix.
func MakeSparse(*os.File) {}

// TempDir is the directory for large temporary files. It is not /tmp, which is often in memory.
func TempDir() string { return cmp.Or(os.Getenv("TMPDIR"), "/var/tmp") }

// CreateUnnamed creates a file that disappears when it is closed, or when the process dies.
func CreateUnnamed(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, ".holdfast-unpack-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// CanCreate returns an error if this user cannot create files in a directory.
func CanCreate(dir string) error { return unix.Access(dir, unix.W_OK|unix.X_OK) }

// IsFull reports whether a write failed for lack of space.
func IsFull(err error) bool { return errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) }

// Usage returns the space that a file takes, in bytes, or 0 if it is not known.
func Usage(info os.FileInfo) int64 {
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		return s.Blocks * 512 // stat(2)
	}
	return 0
}

// FreeSpace returns the bytes that are available to unprivileged users in a directory.
func FreeSpace(dir string) (bytes int64, known bool) {
	var fs unix.Statfs_t
	if unix.Statfs(dir, &fs) != nil {
		return 0, false
	}
	return available(fs.Blocks, fs.Bavail, blockSize(&fs))
}

func available(blocks, free uint64, size int64) (bytes int64, known bool) {
	if blocks == 0 || size <= 0 {
		return 0, false
	}
	return int64(min(free, math.MaxInt64/uint64(size))) * size, true
}

// CopyOwner gives a file the owner and the group of another file, as far as the process is allowed to.
func CopyOwner(file *os.File, from os.FileInfo) {
	if stat, ok := from.Sys().(*syscall.Stat_t); ok && file.Chown(int(stat.Uid), int(stat.Gid)) != nil {
		_ = file.Chown(-1, int(stat.Gid)) // a user may still be a member of the group
	}
}

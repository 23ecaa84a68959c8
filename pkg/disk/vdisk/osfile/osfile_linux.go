package osfile

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

const setLock = unix.F_OFD_SETLK

func blockSize(fs *unix.Statfs_t) int64 { return fs.Frsize }

// RenameNew renames a file, and returns fs.ErrExist if the new name is taken.
func RenameNew(from, to string) error {
	err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // the file system does not support the flag
		return os.Rename(from, to)
	}
	return err
}

// Umask reads the process's umask from /proc (Linux 4.7), because the system call can only read it by changing it.
func Umask() os.FileMode {
	mask := 0o022
	if status, err := os.ReadFile("/proc/self/status"); err == nil {
		_, rest, _ := strings.Cut(string(status), "Umask:")
		_, _ = fmt.Sscanf(strings.TrimSpace(rest), "%o", &mask)
	}
	return os.FileMode(mask)
}

// Clone makes an empty file share all blocks of another (ioctl_ficlone(2), on Btrfs and XFS), and reports whether it did.
func Clone(to, from *os.File) bool { return unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil }

// CanClone reports whether the file's file system can share blocks. Such a file system rejects cloning a file onto itself with EINVAL.
func CanClone(file *os.File) bool {
	err := unix.IoctlFileClone(int(file.Fd()), int(file.Fd()))
	return err == nil || errors.Is(err, unix.EINVAL)
}

// CloneRange shares a range of blocks (ioctl_ficlonerange(2)). If it fails, possible reports whether other ranges may succeed.
func CloneRange(to *os.File, at int64, from *os.File, off, length int64) (done, possible bool) {
	err := unix.IoctlFileCloneRange(int(to.Fd()), &unix.FileCloneRange{
		Src_fd: int64(from.Fd()), Src_offset: uint64(off), Src_length: uint64(length), Dest_offset: uint64(at),
	})
	return err == nil, err == nil || errors.Is(err, unix.EINVAL) // EINVAL only means that this range is unaligned
}

// SectorSize returns the logical sector size of a block device in bytes, and 0 for a file.
func SectorSize(file *os.File) int64 {
	size, err := unix.IoctlGetUint32(int(file.Fd()), unix.BLKSSZGET)
	if err != nil {
		return 0
	}
	return int64(size)
}

// WriteUncached writes as much as possible with RWF_DONTCACHE (Linux 6.14), and returns the number of bytes.
func WriteUncached(file *os.File, p []byte, off int64) int {
	n := 0
	for n < len(p) {
		more, err := unix.Pwritev2(int(file.Fd()), [][]byte{p[n:]}, off+int64(n), unix.RWF_DONTCACHE)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || more == 0 {
			break
		}
		n += more
	}
	return n
}

// StartWriteback asks the kernel to start writing a range to the disk. It is only a hint.
func StartWriteback(file *os.File, off, length int64) {
	_ = unix.SyncFileRange(int(file.Fd()), off, length, unix.SYNC_FILE_RANGE_WRITE)
}

// DropCache advises the kernel to drop a range of a file from the page cache.
func DropCache(file *os.File, off, length int64) {
	_ = unix.Fadvise(int(file.Fd()), off, length, unix.FADV_DONTNEED)
}

// DropDeviceCache drops a block device's page cache. It does nothing for a regular file.
func DropDeviceCache(device *os.File) error {
	if err := unix.IoctlSetInt(int(device.Fd()), unix.BLKFLSBUF, 0); !errors.Is(err, unix.ENOTTY) {
		return err
	}
	return nil
}

// Zero has the kernel fill a range with zeros, and reports whether it did. On a device, fallocate(2) only succeeds if the range then
// reads as zeros.
func Zero(file *os.File, off, length int64) bool {
	return unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length) == nil ||
		unix.Fallocate(int(file.Fd()), unix.FALLOC_FL_ZERO_RANGE|unix.FALLOC_FL_KEEP_SIZE, off, length) == nil
}

// RereadPartitions asks the kernel to read a device's partition table. Not every device can have partitions.
func RereadPartitions(device *os.File) { _ = unix.IoctlSetInt(int(device.Fd()), unix.BLKRRPART, 0) }

// IsLocked reports whether some bytes of a regular file have a record lock. It returns an error if the file cannot be opened.
// A missing file, and a file on a file system without locks, have none.
func IsLocked(path string, from, length int64) (bool, error) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false, nil //nolint:nilerr // no regular file has this path
	}
	file, err := os.OpenFile(path, os.O_RDONLY|NonBlock, 0)
	if err != nil {
		return false, err
	}
	defer func() { _ = file.Close() }()
	lock := unix.Flock_t{Type: unix.F_WRLCK, Whence: io.SeekStart, Start: from, Len: length}
	// NFS and SMB turn flock(2) into a record lock on the whole file, whose length is 0. That may be this process's own.
	return unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK && lock.Len != 0, nil
}

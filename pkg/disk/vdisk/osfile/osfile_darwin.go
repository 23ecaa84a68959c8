package osfile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// setLock is F_GETLK, which takes no lock: on macOS a record lock conflicts with this process's own flock(2), and that flock already
// excludes the record locks of other processes.
const setLock = unix.F_GETLK

func blockSize(fs *unix.Statfs_t) int64 { return int64(fs.Bsize) }

// RenameNew renames a file, and returns fs.ErrExist if the new name is taken.
func RenameNew(from, to string) error {
	err := unix.RenamexNp(from, to, unix.RENAME_EXCL)
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EINVAL) { // the file system does not support the flag
		return os.Rename(from, to)
	}
	return err
}

// Umask returns the process's umask. While it is being read, new files get stricter permissions, never wider ones.
func Umask() os.FileMode {
	mask := unix.Umask(0o077)
	unix.Umask(mask)
	return os.FileMode(mask)
}

// HasWriter reports false. On macOS, a writer's record lock already conflicts with the flock(2) of a reader, and other writers are not
// visible.
func HasWriter(string) bool { return false }

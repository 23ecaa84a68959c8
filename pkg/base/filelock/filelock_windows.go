package filelock

import (
	"errors"
	"math"

	"golang.org/x/sys/windows"
)

// lock locks a byte far beyond the end of any file, because Windows enforces locks on reads and writes.
func (f *File) lock(mode Mode, wait bool) error {
	if info, err := f.Stat(); err != nil || info.IsDir() {
		return err // an open directory cannot be removed anyway
	}
	var flags uint32
	if mode == Exclusive {
		flags |= windows.LOCKFILE_EXCLUSIVE_LOCK
	}
	if !wait {
		flags |= windows.LOCKFILE_FAIL_IMMEDIATELY
	}
	err := windows.LockFileEx(windows.Handle(f.Fd()), flags, 0, 1, 0, &windows.Overlapped{OffsetHigh: math.MaxInt32})
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return errLocked()
	}
	return err
}

// unlock does nothing, because Windows does not fork.
func (*File) unlock() {}

//go:build unix

package filelock

import (
	"cmp"
	"errors"

	"golang.org/x/sys/unix"
)

func (f *File) lock(mode Mode, wait bool) error {
	how := unix.LOCK_EX
	if mode == Shared {
		how = unix.LOCK_SH
	}
	if !wait {
		how |= unix.LOCK_NB
	}
	err := f.flock(how)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return errLocked()
	}
	return err
}

// unlock fails only if the file is closed, or its file system has no locks.
func (f *File) unlock() { _ = f.flock(unix.LOCK_UN) }

// flock does not use Fd, so that a concurrent Close cannot make it act on another file with the same descriptor.
func (f *File) flock(how int) error {
	conn, err := f.SyscallConn()
	if err != nil {
		return err
	}
	closed := conn.Control(func(fd uintptr) { err = unix.Flock(int(fd), how) })
	return cmp.Or(closed, err)
}

// Package filelock takes advisory locks on files, and opens devices exclusively. It imports no other adapter.
//
// Invariant: when Close returns, the lock is free. Closing the descriptor is not enough for that. A lock belongs to the open file
// description (flock(2)), and a child that another goroutine has forked shares all descriptions until it calls exec.
package filelock

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// Mode is the kind of a lock.
type Mode int

// The modes.
const (
	Exclusive Mode = iota // conflicts with any other lock
	Shared                // conflicts with an exclusive lock
)

// File is an open file that can be locked until it is closed.
type File struct{ *os.File }

// Open opens a file like os.OpenFile, without locking it yet.
func Open(path string, flag int, perm fs.FileMode) (*File, error) {
	file, err := os.OpenFile(path, flag, perm)
	if err != nil {
		return nil, err
	}
	return Wrap(file), nil
}

// Wrap takes ownership of an open file.
func Wrap(file *os.File) *File { return &File{file} }

// TryLock locks the file without waiting. It returns fault.Busy if another open file has a conflicting lock, even one of this process.
func (f *File) TryLock(mode Mode) error { return f.lock(mode, false) }

// Lock waits until it can lock the file.
func (f *File) Lock(mode Mode) error { return f.lock(mode, true) }

// Close releases the lock, if there is one, and closes the file.
func (f *File) Close() error {
	f.unlock()
	return f.File.Close()
}

// CloseInherited closes a file that was passed to a child on purpose. The lock lasts until all processes have closed the file.
func (f *File) CloseInherited() error { return f.File.Close() }

// Close is File.Close for a locked file that an exported function passes as an *os.File.
func Close(file *os.File) error { return Wrap(file).Close() }

func errLocked() error { return fault.New(fault.Busy, "the file is locked") }

// How long and how often OpenDevice retries. A forked child usually calls exec within a few milliseconds.
const (
	deviceTimeout  = 250 * time.Millisecond
	deviceInterval = 5 * time.Millisecond
)

// OpenDevice opens a block device with O_EXCL added to the flags. The error wraps EBUSY if the device is mounted or has another exclusive
// user. An exclusive open cannot be released before the last close, so OpenDevice briefly waits for a forked child that still shares one.
func OpenDevice(path string, flag int) (*os.File, error) {
	return retryWhileBusy(func() (*os.File, error) { return os.OpenFile(path, flag|os.O_EXCL, 0) })
}

func retryWhileBusy(open func() (*os.File, error)) (file *os.File, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), deviceTimeout)
	defer cancel()
	_ = wait.Until(ctx, deviceInterval, func() (bool, error) { // after the timeout, err is EBUSY
		file, err = open()
		return !errors.Is(err, syscall.EBUSY), nil
	})
	return file, err
}

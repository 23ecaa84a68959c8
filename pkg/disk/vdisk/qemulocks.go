package vdisk

import (
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// QEMU locks one byte of an image for each permission that it uses, and one byte for each permission that it denies to other processes
// (block/file-posix.c, RAW_LOCK_PERM_BASE and RAW_LOCK_SHARED_BASE).
const (
	qemuLocks     = 100
	qemuLocksSpan = 200
	qemuWriteLock = qemuLocks + 1 // BLK_PERM_WRITE
)

// lockOutQEMU takes all of QEMU's locks on a file.
func lockOutQEMU(file *os.File) error {
	if !osfile.LockRange(file, qemuLocks, qemuLocksSpan) {
		return usedByQEMU(file.Name())
	}
	return nil // on a file system without locks, no other process holds any
}

// checkNotUsedByQEMU returns an error if a file has any of QEMU's locks, or if its locks cannot be checked.
func checkNotUsedByQEMU(path string) error {
	switch locked, err := osfile.IsLocked(path, qemuLocks, qemuLocksSpan); {
	case err != nil:
		return fault.New(fault.Precondition, "cannot check whether a virtual machine uses the file: %w; if none does, delete the file first", err)
	case locked:
		return usedByQEMU(path)
	}
	return nil
}

// isWrittenByQEMU reports whether QEMU has an image open for writing. The caller has already opened the image, so it can be checked.
func isWrittenByQEMU(path string) bool {
	locked, _ := osfile.IsLocked(path, qemuWriteLock, 1)
	return locked
}

func usedByQEMU(path string) error {
	return fault.New(fault.Busy, "%s is in use by a virtual machine or another program that uses QEMU's file locks: shut it down first", path)
}

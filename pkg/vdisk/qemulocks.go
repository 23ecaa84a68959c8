package vdisk

import (
	"os"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/vdisk/internal/osfile"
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

// checkNotUsedByQEMU returns fault.Busy if a file has any of QEMU's locks.
func checkNotUsedByQEMU(path string) error {
	if osfile.IsLocked(path, qemuLocks, qemuLocksSpan) {
		return usedByQEMU(path)
	}
	return nil
}

func isWrittenByQEMU(path string) bool { return osfile.IsLocked(path, qemuWriteLock, 1) }

func usedByQEMU(path string) error {
	return fault.New(fault.Busy, "%s is in use by a virtual machine or another program that uses QEMU's file locks: shut it down first", path)
}

package vdisk

import (
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// checkNotWritten returns fault.Busy if a program may be writing to a file. The caller must not have the file open for writing.
func checkNotWritten(path string) error {
	if isWrittenByQEMU(path) || osfile.HasWriter(path) {
		return fault.New(fault.Busy, "%s is open for writing in a virtual machine or another program, or is mounted: shut that down first", path)
	}
	return nil
}

// checkNotLockedByVMware returns fault.Busy if VMware's lock directory is next to a disk. That is also visible from other machines.
func checkNotLockedByVMware(path string) error {
	lock := followLink(path) + ".lck"
	if entries, _ := os.ReadDir(lock); len(entries) > 0 {
		return fault.New(fault.Busy, "%s is locked by VMware: shut the virtual machine down; if it has crashed, remove %s", path, lock)
	}
	return nil
}

// checkNoWriters checks all files of the image and of its parents. VMware also locks the parents that it only reads.
func (i *Image) checkNoWriters() error {
	for _, path := range i.AllFiles() {
		if err := checkNotWritten(path); err != nil {
			return err
		}
	}
	return checkNotLockedByVMware(i.Path)
}

// stamp is the state of a file before its first byte was read.
type stamp struct {
	path   string
	info   os.FileInfo
	writes string // of a block device
}

func stampOf(path string, info os.FileInfo) stamp {
	return stamp{path, info, osfile.DeviceWrites(info)}
}

func (s stamp) isCurrent() bool {
	now, err := os.Stat(s.path)
	return err == nil && os.SameFile(s.info, now) && now.Size() == s.info.Size() && now.ModTime().Equal(s.info.ModTime()) &&
		osfile.DeviceWrites(now) == s.writes
}

// CheckUnchanged returns fault.Precondition if a file of the image or of a parent may have changed since Open. A copy calls it after its
// last read, and before its result becomes visible.
func (i *Image) CheckUnchanged() error {
	if i.AsIs {
		return nil
	}
	for _, layer := range i.layers() {
		for _, s := range layer.stamps {
			if !s.isCurrent() || checkNotWritten(s.path) != nil { // a write through a mapping may update the time only later
				return fault.New(fault.Precondition, "%s was changed or opened for writing while it was read, so the copy may mix two states "+
					"of the disk: stop the virtual machine or program that uses it, and repeat the command", s.path)
			}
		}
	}
	return nil
}

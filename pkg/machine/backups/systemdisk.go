package backups

import (
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// checkMounted refuses a directory below one of the roots if no other disk is mounted there.
func (m *machine) checkMounted(r backupapi.AddRequest, roots []string) error {
	if r.SystemDisk || !filepath.IsAbs(r.Location) || !datadir.IsUnmounted(m.DataDir, r.Location, roots) {
		return nil
	}
	err := fault.New(fault.Precondition, "no other disk is mounted at %s, so the backups would be lost together with the system or the "+
		"cluster", r.Location)
	return fault.Advise(err, "mount-disk", ": mount the disk first. If that place is meant, add --system-disk")
}

// lacksDisk reports whether an earlier version has accepted a target that checkMounted refuses. It reads no file.
func lacksDisk(t backupapi.Target) bool {
	isBelow := func(root string) bool { return strings.HasPrefix(t.Location+"/", root+"/") }
	return t.OnSystemDisk && !t.SystemDiskAccepted && slices.ContainsFunc(datadir.MountRoots(), isBelow)
}

// freeSpace returns nil for a server, whose free space restic does not report.
func freeSpace(location string) *storage.Bytes {
	var stat unix.Statfs_t
	if !filepath.IsAbs(location) || unix.Statfs(filepath.Join(location, "config"), &stat) != nil {
		return nil
	}
	return new(storage.Bytes(stat.Bavail) * storage.Bytes(stat.Bsize))
}

func (m *machine) isOnSystemDisk(location string) bool {
	return filepath.IsAbs(location) && datadir.IsOnSystemDisk(m.DataDir, location)
}

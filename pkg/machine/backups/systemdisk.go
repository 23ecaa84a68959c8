package backups

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// checkMounted refuses a directory below one of the roots if no other disk is mounted there.
func (s *Service) checkMounted(r backupapi.AddRequest, roots []string) error {
	if r.SystemDisk || !filepath.IsAbs(r.Location) || !datadir.IsUnmounted(s.DataDir, r.Location, roots) {
		return nil
	}
	override := ". If that place is meant, add --system-disk"
	if r.Untrusted { // the web page has no such option
		override = ""
	}
	return fault.New(fault.Precondition, "no other disk is mounted at %s, so the backups would be lost together with the system or the "+
		"cluster: mount the disk first%s", r.Location, override)
}

// lacksDisk reports whether an earlier version has accepted a target that checkMounted refuses. It reads no file.
func lacksDisk(t backupapi.Target) bool {
	isBelow := func(root string) bool { return strings.HasPrefix(t.Location+"/", root+"/") }
	return t.OnSystemDisk && !t.SystemDiskAccepted && slices.ContainsFunc(datadir.MountRoots(), isBelow)
}

func (s *Service) isOnSystemDisk(location string) bool {
	return filepath.IsAbs(location) && datadir.IsOnSystemDisk(s.DataDir, location)
}

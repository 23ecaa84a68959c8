package protect

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/files/pathid"
)

// mountRoots returns the directories below which a user expects another disk.
func mountRoots() []string { return []string{"/mnt", "/media", "/run/media"} }

// checkMounted refuses a directory below one of the roots if no other disk is mounted there.
func (s *Service) checkMounted(r backupapi.AddRequest, roots []string) error {
	if r.SystemDisk || !filepath.IsAbs(r.Location) {
		return nil
	}
	i := slices.IndexFunc(roots, func(root string) bool { return pathid.Within(r.Location, root) })
	if i < 0 {
		return nil
	}
	dir := existingAncestor(r.Location)
	isBareRoot := isInMemory(dir) && sameFilesystem(dir, roots[i]) // a tmpfs for mount points, such as /run
	if !s.sharesSystemDisk(dir) && !isBareRoot {
		return nil
	}
	override := ". If that place is meant, add --system-disk"
	if r.Untrusted { // the web page has no such option
		override = ""
	}
	return fault.New(fault.Precondition, "no other disk is mounted at %s, so the backups would be lost together with the system or the "+
		"cluster: mount the disk first%s", r.Location, override)
}

func existingAncestor(path string) string {
	for path = pathid.Resolve(path); path != "/"; path = filepath.Dir(path) {
		if _, err := os.Stat(path); err == nil {
			break
		}
	}
	return path
}

// lacksDisk reports whether an earlier version has accepted a target that checkMounted refuses. It reads no file.
func lacksDisk(t backupapi.Target) bool {
	isBelow := func(root string) bool { return strings.HasPrefix(t.Location+"/", root+"/") }
	return t.OnSystemDisk && !t.SystemDiskAccepted && slices.ContainsFunc(mountRoots(), isBelow)
}

func (s *Service) isOnSystemDisk(location string) bool {
	return filepath.IsAbs(location) && (s.sharesSystemDisk(location) || isInMemory(location))
}

func (s *Service) sharesSystemDisk(path string) bool {
	return sameFilesystem(path, s.DataDir) || sameFilesystem(path, "/")
}

func isInMemory(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == unix.TMPFS_MAGIC
}

func sameFilesystem(a, b string) bool {
	var one, other unix.Stat_t
	return unix.Stat(a, &one) == nil && unix.Stat(b, &other) == nil && one.Dev == other.Dev
}

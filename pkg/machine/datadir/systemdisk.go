package datadir

import (
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

// IsOnSystemDisk reports whether a path is in memory, or on the file system of the system or of the data directory. It need not exist.
func IsOnSystemDisk(dir, path string) bool {
	path = existingAncestor(path)
	return sharesSystemDisk(dir, path) || isInMemory(path)
}

// MountRoots returns the directories below which a user expects another disk.
func MountRoots() []string { return []string{"/mnt", "/media", "/run/media"} }

// IsUnmounted is IsOnSystemDisk for a path below one of the roots, and false for other paths. A tmpfs that is mounted below that root
// counts as a disk, because the user has chosen it.
func IsUnmounted(dir, path string, roots []string) bool {
	i := slices.IndexFunc(roots, func(root string) bool { return pathid.Within(path, root) })
	path = existingAncestor(path)
	return i >= 0 && (sharesSystemDisk(dir, path) || isInMemory(path) && sameFilesystem(path, roots[i]))
}

func sharesSystemDisk(dir, path string) bool {
	return sameFilesystem(path, dir) || sameFilesystem(path, "/")
}

func existingAncestor(path string) string {
	for path = pathid.Resolve(path); path != "/"; path = filepath.Dir(path) {
		if _, err := os.Stat(path); err == nil {
			break
		}
	}
	return path
}

func isInMemory(path string) bool {
	var stat unix.Statfs_t
	return unix.Statfs(path, &stat) == nil && stat.Type == unix.TMPFS_MAGIC
}

func sameFilesystem(a, b string) bool {
	var one, other unix.Stat_t
	return unix.Stat(a, &one) == nil && unix.Stat(b, &other) == nil && one.Dev == other.Dev
}

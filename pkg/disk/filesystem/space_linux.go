package filesystem

import (
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// FreeSpace returns the free space of dir's file system.
func FreeSpace(dir string) (storage.Bytes, error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(dir, &stat); err != nil {
		return 0, fmt.Errorf("read free space of %s: %w", dir, err)
	}
	return storage.Bytes(stat.Bavail) * storage.Bytes(stat.Bsize), nil
}

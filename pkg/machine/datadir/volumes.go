package datadir

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

// IsOnVolume reports whether a path is on a volume that was mounted through the data directory dir. The path need not exist.
func IsOnVolume(dir, path string) (bool, error) {
	mounts, err := mountinfo.GetMounts(nil)
	if err != nil {
		return false, fmt.Errorf("read the mount table: %w", err)
	}
	on, staging := pathid.MountOf(mounts, path), pathid.FindIn(mounts, filepath.Join(dir, "mounts"))
	return on != nil && slices.ContainsFunc(mounts, func(m *mountinfo.Info) bool {
		return m.Major == on.Major && m.Minor == on.Minor && staging.IsAncestorOf(m.Mountpoint)
	}), nil
}

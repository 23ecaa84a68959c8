package mounts

import (
	"strings"

	"github.com/moby/sys/mountinfo"

	"github.com/holdfast-storage/holdfast/csi/attach/keeper"
)

// FuseMounts returns the mount points of Holdfast's ceph-fuse processes. Only the source identifies such a mount: with fsname, its type is
// plain "fuse".
func FuseMounts() ([]string, error) {
	list, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) {
		return !strings.HasPrefix(m.Source, keeper.Source("")), false
	})
	points := make([]string, len(list))
	for i, m := range list {
		points[i] = m.Mountpoint
	}
	return points, err
}

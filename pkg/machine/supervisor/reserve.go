package supervisor

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// startReserve sets the full ratios of a new cluster, before any volume can be written. A rescued cluster keeps its ratios.
func (s *startup) startReserve(ctx context.Context) error {
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	if s.in.State.Formed {
		return admin.ResumeReserve(ctx, c)
	}
	var sizes []storage.Bytes
	disks := sizing.Read(s.in.Paths).Disks
	for _, o := range s.in.Load().OSDs {
		size := s.in.State.OSDSize
		if o.Disk != "" {
			size = disks[config.OSDRef(o.ID)].Data
		}
		sizes = append(sizes, size)
	}
	return admin.StartReserve(ctx, c, placement.RawCapacity(sizes, s.in.Config.Copies().Size))
}

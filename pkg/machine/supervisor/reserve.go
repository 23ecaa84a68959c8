package supervisor

import (
	"context"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// startReserve sets the full ratios of a new cluster, before any volume can be written. A rescued cluster keeps its ratios.
func (s *startup) startReserve(ctx context.Context) error {
	c, err := s.access.connect(ctx)
	if err != nil {
		return err
	}
	if s.state.Formed {
		return admin.ResumeReserve(ctx, c)
	}
	var sizes []storage.Bytes
	disks := sizing.Read(s.paths).Disks
	for _, o := range s.ownOSDs() {
		size := s.state.OSDSize
		if o.Disk != "" {
			size = disks[config.OSDRef(o.ID)].Data
		}
		sizes = append(sizes, size)
	}
	return admin.StartReserve(ctx, c, placement.RawCapacity(sizes, s.config.Copies().Size))
}

// reserveChecks reports a small cluster that still has Ceph's full ratio.
func (f facts) reserveChecks() []health.Check {
	wanted, _, ok := f.observed.WantedRatios()
	if has := f.observed.OSDMap.FullRatio; !ok || wanted.Full == placement.DefaultFullRatio || has < placement.DefaultFullRatio-0.001 {
		return nil
	}
	action := fmt.Sprintf("run `%s`, which takes effect once all OSDs are less than %.0f %% full",
		f.command("ceph", "--", "config-key", "set", admin.ReserveKey, admin.ReserveOn), 100*wanted.NearFull)
	return []health.Check{{
		Code: string(codes.ReserveLow), Severity: health.Info,
		Action: action,
		Message: fmt.Sprintf("writes stop only at %.0f %%, so one fast copy can overrun OSDs this small; to stop them at %.0f %%, %s",
			100*f.observed.OSDMap.FullRatio, 100*wanted.Full, action),
	}}
}

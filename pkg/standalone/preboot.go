package standalone

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/wait"
	"github.com/holdfast-storage/holdfast/pkg/obs"
)

const prebootInterval = 5 * time.Second

// releaseBootingOSDs marks the dead predecessor of a starting OSD down, until ctx is done.
//
// An OSD whose fullness has changed does not boot before the monitors have recorded that, and they ignore its report while the map has
// another process as up (OSDMonitor::preprocess_full). Without peers that report the failure, it would wait for 15 minutes.
func (ob *observer) releaseBootingOSDs(ctx context.Context) {
	waited := map[int]bool{}
	for wait.For(ctx, prebootInterval) {
		seen, _, _ := ob.snapshot()
		for _, osd := range seen.OSDMap.OSDs {
			limited, cancel := context.WithTimeout(ctx, prebootInterval)
			waits := isUp(osd) && cephd.WaitsToBoot(limited, ob.paths, daemon.OSDRef(osd.ID))
			if waits && waited[osd.ID] {
				c, err := ob.access.connect(limited)
				if err == nil {
					err = cephadmin.OSDDown(limited, c, osd.ID)
				}
				ob.tools.Log.Info("marking the former process of a starting OSD down", obs.KeyOSD, osd.ID, obs.KeyError, err)
			}
			waited[osd.ID] = waits
			cancel()
		}
	}
}

package supervisor

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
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
			waits := installation.IsUp(osd) && daemon.WaitsToBoot(limited, ob.in.Paths, config.OSDRef(osd.ID))
			if waits && waited[osd.ID] {
				c, err := ob.access.Connect(limited)
				if err == nil {
					err = commands.OSDDown(limited, c, osd.ID)
				}
				ob.in.Tools.Log.Info("marking the former process of a starting OSD down", logging.KeyOSD, osd.ID, logging.KeyError, err)
			}
			waited[osd.ID] = waits
			cancel()
		}
	}
}

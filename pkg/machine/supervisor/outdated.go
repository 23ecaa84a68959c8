package supervisor

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// The checks in this file let `up` recognise a cluster that needs `holdfast rescue`.

// readEpochsTimeout limits how long reading the OSDs' map epochs may take. The read can be slow if a disk is dying or an OSD is recovering
// from a power cut.
const readEpochsTimeout = 30 * time.Second

// checkMonitorsCurrent returns an error if the monitors' stores are older than the OSDs on disks. It must run before the monitors start,
// because outdated monitors would create different maps for epochs that the OSDs already have.
func (l *loader) checkMonitorsCurrent(ctx context.Context) error {
	if !l.State.Formed || l.processes.AnyMonitorRuns() {
		return nil
	}
	osds, err := installation.FindDiskOSDs(ctx, l.Dir, l.State.Disks())
	if err != nil {
		l.Tools.Log.Warn("could not check whether the monitors' data is older than the OSDs' data", logging.KeyError, err)
	}
	if osds = slices.DeleteFunc(osds, func(o installation.FoundOSD) bool { return o.FSID != l.State.FSID }); len(osds) == 0 {
		return nil
	}
	scratch, err := installation.NewScratch(l.Dir)
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	store, monitors := installation.NewestStore(ctx, l.Tools.Runner, installation.MonitorDirs(l.Config), scratch)
	if monitors == 0 {
		l.life.Notify(fmt.Sprintf("no monitor's store can be read: if the monitors do not start, run `%s`, then %s",
			datadir.Command(l.Dir, "down"), l.RebuildAdvice()))
		return nil
	}
	if newest := l.newestEpoch(ctx, osds, store); newest > monitors {
		return fault.New(fault.Precondition, "the monitors' data in %s is older than the OSDs' data (map epoch %d, but %d on the disks), "+
			"which can happen after a restore from a backup; nothing was started. To rebuild the monitors from the disks "+
			"without losing data, %s",
			l.Dir, monitors, newest, l.RebuildAdvice())
	}
	return nil
}

// newestEpoch returns the newest map epoch among the OSDs that can be read before the timeout.
func (l *loader) newestEpoch(ctx context.Context, osds []installation.FoundOSD, monitors daemon.OfflineStore) uint64 {
	ctx, cancel := context.WithTimeout(ctx, readEpochsTimeout)
	defer cancel()
	node := &rescue.Node{Paths: config.Paths{Dir: monitors.Scratch}, Runner: l.Tools.Runner}
	epochs := make([]uint64, len(osds))
	var wg sync.WaitGroup
	for i, o := range osds {
		var key []byte
		if o.Encrypted {
			key, _ = monitors.ConfigKey(ctx, osd.EncryptionKeyName(o.UUID)) // without the key, the OSD cannot be opened
		}
		wg.Go(func() {
			if o.Encrypted {
				lock, err := o.Unlock(ctx, l.Tools.Runner, strings.TrimSpace(string(key)))
				if err != nil {
					return
				}
				defer lock()
			}
			if !o.InUse() && node.WhyNotOpen(ctx, o.Store(), l.Config.Ceph) == "" {
				var err error
				if epochs[i], err = node.NewestEpoch(ctx, o.Store()); err != nil {
					l.life.Notify(fmt.Sprintf("could not compare the monitors' map epoch with that of an OSD: %v", err))
				}
			}
		})
	}
	wg.Wait()
	return slices.Max(epochs)
}

package supervisor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// The checks in this file let `up` recognise a cluster that needs `holdfast rescue`.

// readEpochsTimeout limits how long reading the OSDs' map epochs may take. The read can be slow if a disk is dying or an OSD is recovering
// from a power cut.
const readEpochsTimeout = 30 * time.Second

// newScratch returns an empty private directory. The caller holds the data directory's lock.
func newScratch(dir string) (string, error) {
	scratch := filepath.Join(config.Paths{Dir: dir}.Run(), "rescue")
	if err := errors.Join(os.RemoveAll(scratch), os.Mkdir(scratch, 0o700)); err != nil {
		return "", fmt.Errorf("create a directory for temporary files: %w", err)
	}
	return scratch, nil
}

// newestStore compares the monitors' stores, and returns the one whose OSD map is newest. The epoch is 0 if no store can be read.
func newestStore(ctx context.Context, runner command.Runner, dirs []string, scratch string) (newest daemon.OfflineStore, epoch uint64) {
	for _, dir := range dirs {
		if _, err := os.Stat(filepath.Join(dir, "store.db", "CURRENT")); err != nil {
			continue // Ceph's tool would create the missing store
		}
		store := daemon.OfflineStore{Runner: runner, Dir: dir, Scratch: scratch}
		if has, err := store.OSDMapEpoch(ctx); err == nil && has > epoch {
			newest, epoch = store, has
		}
	}
	return newest, epoch
}

func monitorDirs(config config.Config) (dirs []string) {
	for _, m := range config.Monitors {
		dirs = append(dirs, config.Paths.Data(m.Ref))
	}
	return dirs
}

// checkMonitorsCurrent returns an error if the monitors' stores are older than the OSDs on disks. It must run before the monitors start,
// because outdated monitors would create different maps for epochs that the OSDs already have.
func (l *loader) checkMonitorsCurrent(ctx context.Context) error {
	if !l.state.Formed || l.processes.anyMonitorRuns() {
		return nil
	}
	osds, err := findDiskOSDs(ctx, l.dir, l.state.disks())
	if err != nil {
		l.tools.Log.Warn("could not check whether the monitors' data is older than the OSDs' data", logging.KeyError, err)
	}
	if osds = slices.DeleteFunc(osds, func(o foundOSD) bool { return o.FSID != l.state.FSID }); len(osds) == 0 {
		return nil
	}
	scratch, err := newScratch(l.dir)
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	store, monitors := newestStore(ctx, l.tools.Runner, monitorDirs(l.config), scratch)
	if monitors == 0 {
		l.life.notify(fmt.Sprintf("no monitor's store can be read: if the monitors do not start, run `%s`, then %s",
			datadir.Command(l.dir, "down"), l.rebuildAdvice()))
		return nil
	}
	if newest := l.newestEpoch(ctx, osds, store); newest > monitors {
		return fault.New(fault.Precondition, "the monitors' data in %s is older than the OSDs' data (map epoch %d, but %d on the disks), "+
			"which can happen after a restore from a backup; nothing was started. To rebuild the monitors from the disks "+
			"without losing data, %s",
			l.dir, monitors, newest, l.rebuildAdvice())
	}
	return nil
}

// rebuildAdvice explains how to rebuild the monitors from the OSDs.
func (in *installation) rebuildAdvice() string {
	if in.isMember() {
		return `follow "All monitors are lost" in docs/guides/machines-recovery.md`
	}
	return "run `" + datadir.Command(in.dir, "rescue") + "`"
}

// newestEpoch returns the newest map epoch among the OSDs that can be read before the timeout.
func (l *loader) newestEpoch(ctx context.Context, osds []foundOSD, monitors daemon.OfflineStore) uint64 {
	ctx, cancel := context.WithTimeout(ctx, readEpochsTimeout)
	defer cancel()
	node := &rescue.Node{Paths: config.Paths{Dir: monitors.Scratch}, Runner: l.tools.Runner}
	epochs := make([]uint64, len(osds))
	var wg sync.WaitGroup
	for i, o := range osds {
		var key []byte
		if o.Encrypted {
			key, _ = monitors.ConfigKey(ctx, osd.EncryptionKeyName(o.UUID)) // without the key, the OSD cannot be opened
		}
		wg.Go(func() {
			if o.Encrypted {
				lock, err := o.unlock(ctx, l.tools.Runner, strings.TrimSpace(string(key)))
				if err != nil {
					return
				}
				defer lock()
			}
			if !o.inUse() && node.WhyNotOpen(ctx, o.store(), l.config.Ceph) == "" {
				var err error
				if epochs[i], err = node.NewestEpoch(ctx, o.store()); err != nil {
					l.life.notify(fmt.Sprintf("could not compare the monitors' map epoch with that of an OSD: %v", err))
				}
			}
		})
	}
	wg.Wait()
	return slices.Max(epochs)
}

// earlierOSDs lists the stopped OSDs that a new cluster finds on the named disks, or on any disk if none is named.
func earlierOSDs(ctx context.Context, dir string, names []string) []foundOSD {
	osds, _ := findDiskOSDs(ctx, dir, names) // the result is only used for advice
	return slices.DeleteFunc(osds, func(o foundOSD) bool { return len(names) > 0 && !slices.Contains(names, o.stable) || o.inUse() })
}

// adviseRescue extends an error that refuses disks with advice on how to recover the data on them.
func adviseRescue(ctx context.Context, o Options, refusal error) error {
	osds := earlierOSDs(ctx, o.DataDir, o.Disks)
	if len(osds) == 0 {
		return refusal
	}
	words := []string{"rescue"}
	for _, found := range osds {
		if found.FSID == osds[0].FSID {
			words = append(words, "--disk", found.stable)
		}
	}
	return fmt.Errorf("%s contains the data of an earlier cluster. If that cluster has other machines, `holdfast join` takes the disk "+
		"back. If this was its only machine and you have lost its data directory (its configuration and keys), `%s` recovers the "+
		"cluster.\n%w", osds[0].name(), datadir.Command(o.DataDir, words...), refusal)
}

// earlierClusterNote returns a note for a user who creates a file-backed cluster while some disks hold an earlier cluster. It returns "" if
// no disk does.
func earlierClusterNote(ctx context.Context, dir string) string {
	osds := earlierOSDs(ctx, dir, nil)
	if len(osds) == 0 {
		return ""
	}
	return fmt.Sprintf("this is a new, empty cluster, and %s has the data of an earlier one. To get that data back, remove the new "+
		"cluster with `%s`, which does not change the disks, and run `%s`, or `holdfast join` if it has other machines",
		osds[0].name(), datadir.Command(dir, "down", "--wipe"), datadir.Command(dir, "rescue"))
}

package supervisor

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const optionInterval = 10 * time.Second

// optionWatch gives running daemons the options that they would get at their next start, where waiting would do harm: their share of the
// memory, which changes with the number of OSDs and the user's limit, and the options that protect deferred writes, because an upgrade of
// Holdfast restarts no OSD.
type optionWatch struct {
	*installation.Installation

	unchanged map[daemonOption]string // the options with which a daemon was started, and that need no queries
	isFailing map[daemonOption]bool   // a failure is logged once
	hasTuned  map[config.Ref]bool     // the OSDs that need no query for small caches while there is enough memory

	small atomic.Pointer[[]string] // the names of the running OSDs on disks that have started with small caches
}

type daemonOption struct {
	daemon config.Ref
	name   string
}

func (w *optionWatch) run(ctx context.Context) {
	w.unchanged, w.isFailing, w.hasTuned = map[daemonOption]string{}, map[daemonOption]bool{}, map[config.Ref]bool{}
	for pause := time.Second; wait.For(ctx, pause); pause = optionInterval {
		machine := sizing.Read(w.Paths)
		w.findSmallCaches(ctx, machine)
		for o, value := range w.wanted(machine) {
			err := w.apply(ctx, o, value)
			isStopped := errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
			isFailing := err != nil && !isStopped && ctx.Err() == nil
			if isFailing && !w.isFailing[o] {
				w.Tools.Log.Warn("could not check or change an option", logging.KeyDaemon, o.daemon.Name(), logging.KeyName, o.name, logging.KeyError,
					err)
			}
			w.isFailing[o] = isFailing
		}
	}
}

func (w *optionWatch) wanted(machine sizing.Machine) map[daemonOption]string {
	values := map[daemonOption]string{}
	for _, r := range append(w.Daemons(), w.AgentOSDs()...) {
		disk, isOnDisk := machine.Disks[r]
		if isOnDisk || r.Kind == config.MDS {
			values[daemonOption{r, sizing.CacheOption(r.Kind)}] = strconv.FormatInt(int64(machine.Cache(r)), 10)
		}
		if r.Kind == config.OSD {
			for _, o := range sizing.DeferredWriteDefaults(disk.DB > 0) {
				values[daemonOption{r, o.Name}] = o.Value
			}
		}
	}
	return values
}

func (w *optionWatch) findSmallCaches(ctx context.Context, machine sizing.Machine) {
	if machine.Memory.IsLow() {
		clear(w.hasTuned)
	}
	var small []string
	for r := range machine.Disks {
		if w.hasTuned[r] {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, optionInterval)
		has, err := daemon.OptionSources(ctx, w.Paths, r, "bluestore_cache_autotune")
		cancel()
		switch {
		case err != nil: // the status reports an OSD that is stopped or hung
		case has.Default == "false" && has.Monitors == "":
			small = append(small, r.Name())
		default:
			w.hasTuned[r] = !machine.Memory.IsLow()
		}
	}
	slices.Sort(small)
	w.small.Store(&small)
}

func (w *optionWatch) smallCaches() []string {
	if small := w.small.Load(); small != nil {
		return *small
	}
	return nil
}

func (w *optionWatch) apply(ctx context.Context, o daemonOption, value string) error {
	if w.unchanged[o] == value {
		return nil
	}
	delete(w.unchanged, o)
	ctx, cancel := context.WithTimeout(ctx, optionInterval)
	defer cancel()
	has, err := daemon.OptionSources(ctx, w.Paths, o.daemon, o.name)
	if err != nil {
		return err
	}
	switch {
	case has.File != "": // an earlier version has started the daemon with small caches
	case has.Monitors != "" || has.Default == value: // the user's setting comes first
		if has.Override != "" {
			return daemon.UnsetOption(ctx, w.Paths, o.daemon, o.name)
		}
		if has.Default == value {
			w.unchanged[o] = value
		}
	case has.Override != value:
		w.Tools.Log.Info("changing an option of a running daemon", logging.KeyDaemon, o.daemon.Name(), logging.KeyName, o.name, "value", value)
		return daemon.SetOption(ctx, w.Paths, o.daemon, o.name, value)
	}
	return nil
}

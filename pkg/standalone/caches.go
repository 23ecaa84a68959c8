package standalone

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/cephd"
	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/sizing"
	"github.com/holdfast-storage/holdfast/pkg/internal/supervisor/wait"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

const cacheInterval = 10 * time.Second

// cacheWatch resizes the caches of running daemons when their share of the memory changes, because an OSD was added or removed, or the
// user has set a limit. A daemon that starts gets the current share as its default.
type cacheWatch struct {
	*installation

	unchanged map[daemon.Ref]storage.Bytes // the daemons that were started with this share, and so need no queries
	isFailing map[daemon.Ref]bool          // a failure is logged once
	hasTuned  map[daemon.Ref]bool          // the OSDs that need no query for small caches while there is enough memory

	small atomic.Pointer[[]string] // the names of the running OSDs on disks that have started with small caches
}

func (w *cacheWatch) run(ctx context.Context) {
	w.unchanged, w.isFailing, w.hasTuned = map[daemon.Ref]storage.Bytes{}, map[daemon.Ref]bool{}, map[daemon.Ref]bool{}
	for wait.For(ctx, cacheInterval) {
		machine := sizing.Read(w.paths)
		w.findSmallCaches(ctx, machine)
		servers := slices.DeleteFunc(w.daemons(), func(r daemon.Ref) bool { return r.Kind != daemon.MDS })
		for _, r := range slices.AppendSeq(servers, maps.Keys(machine.Disks)) {
			err := w.resize(ctx, r, machine.Cache(r))
			isStopped := errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED)
			isFailing := err != nil && !isStopped && ctx.Err() == nil
			if isFailing && !w.isFailing[r] {
				w.tools.Log.Warn("could not check or resize the cache of a daemon", obs.KeyDaemon, r.Name(), obs.KeyError, err)
			}
			w.isFailing[r] = isFailing
		}
	}
}

func (w *cacheWatch) findSmallCaches(ctx context.Context, machine sizing.Machine) {
	if machine.Memory.IsLow() {
		clear(w.hasTuned)
	}
	var small []string
	for r := range machine.Disks {
		if w.hasTuned[r] {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, cacheInterval)
		has, err := cephd.OptionSources(ctx, w.paths, r, "bluestore_cache_autotune")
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

func (w *cacheWatch) smallCaches() []string {
	if small := w.small.Load(); small != nil {
		return *small
	}
	return nil
}

func (w *cacheWatch) resize(ctx context.Context, r daemon.Ref, share storage.Bytes) error {
	if w.unchanged[r] == share {
		return nil
	}
	delete(w.unchanged, r)
	ctx, cancel := context.WithTimeout(ctx, cacheInterval)
	defer cancel()
	name, value := sizing.CacheOption(r.Kind), strconv.FormatInt(int64(share), 10)
	has, err := cephd.OptionSources(ctx, w.paths, r, name)
	if err != nil {
		return err
	}
	switch {
	case has.File != "": // an earlier version has started the daemon with small caches
	case has.Monitors != "" || has.Default == value: // the user's setting comes first
		if has.Override != "" {
			return cephd.UnsetOption(ctx, w.paths, r, name)
		}
		if has.Default == value {
			w.unchanged[r] = share
		}
	case has.Override != value:
		w.tools.Log.Info("resizing the cache of a daemon", obs.KeyDaemon, r.Name(), "size", share)
		return cephd.SetOption(ctx, w.paths, r, name, value)
	}
	return nil
}

// memoryChecks reports a machine whose OSDs are slower than their disks allow.
func (f facts) memoryChecks() []localapi.Check {
	c := localapi.Check{Code: string(codes.MemoryLow), Severity: localapi.SeverityInfo}
	switch {
	case f.whySmallCaches != "":
		c.Message = "the OSDs start with small caches: " + f.whySmallCaches
		c.Action = "add memory, or give Ceph more of it with `" + f.command("up", "--memory", "SIZE") + "`"
	case len(f.smallCaches) > 0:
		c.Message = "there is enough memory now, but these OSDs have started with small caches: " + strings.Join(f.smallCaches, ", ")
		c.Action = fmt.Sprintf("when it suits you, restart this machine's daemons: run `%s`, then `%s`", f.command("down"), f.command("up"))
	default:
		return nil
	}
	return []localapi.Check{c}
}

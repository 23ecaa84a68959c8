package standalone

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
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
}

func (w *cacheWatch) run(ctx context.Context) {
	w.unchanged, w.isFailing = map[daemon.Ref]storage.Bytes{}, map[daemon.Ref]bool{}
	for wait.For(ctx, cacheInterval) {
		machine := sizing.Read(w.paths)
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
	if f.whySmallCaches == "" {
		return nil
	}
	return []localapi.Check{{
		Code: string(codes.MemoryLow), Severity: localapi.SeverityInfo, Message: "the OSDs start with small caches: " + f.whySmallCaches,
		Action: "add memory, or give Ceph more of it with `" + f.command("up", "--memory", "SIZE") + "`",
	}}
}

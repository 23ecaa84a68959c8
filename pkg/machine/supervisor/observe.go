package supervisor

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/services"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/verdict"
)

// observer polls the cluster and keeps the last good observation. Callers get it with its age, even if the monitors do not respond.
type observer struct {
	in          *installation.Installation
	life        *installation.Lifecycle
	access      *installation.CephAccess
	upkeep      *rollout.Upkeep
	processes   *services.Processes
	inspector   *services.OSDInspector
	attachments *services.Attachments

	restartDaemons func(context.Context, []config.Ref) error
	freeSpace      func(dir string) (storage.Bytes, error)

	moved    time.Time // when releaseKeptAddress last changed a monitor; used only by run
	ceph     admin.Observer
	admitted []string     // the RBD pools at the last update of the CSI users' caps; used only by run
	modules  moduleWatch  // used only by run
	newOSDs  newOSDWatch  // used only by run
	stalled  atomic.Int64 // when a test write was last slow, in Unix seconds

	pollMu sync.Mutex // one poll at a time

	lastMu  sync.Mutex
	last    verdict.Observation
	err     error // the error of the last poll
	tally   volumeTally
	orphans verdict.OrphanCounts
}

// run polls until ctx is done.
func (ob *observer) run(ctx context.Context) {
	for wait.For(ctx, installation.ObserveInterval) {
		if last, _, err := ob.snapshot(); err != nil || !ob.idle() || time.Since(last.At) > installation.IdleObserveInterval {
			if err := ob.pollOnce(ctx, installation.ObserveTimeout); err != nil && ctx.Err() == nil {
				ob.in.Tools.Log.Debug("could not read the cluster's status", logging.KeyError, err)
			}
		}
		if !ob.in.IsClient() {
			ob.maintain(ctx)
		}
		if ob.in.State.CSI && ob.countDue(false) {
			ob.count(ctx)
		}
	}
}

// maintain does the administrator's recurring work on the cluster.
func (ob *observer) maintain(ctx context.Context) {
	if err := ob.grantPoolAccess(ctx); err != nil && ctx.Err() == nil {
		ob.in.Tools.Log.Warn("could not grant the CSI users access to new pools; will retry", logging.KeyError, err)
	}
	if err := ob.followModules(ctx); err != nil && ctx.Err() == nil {
		ob.in.Tools.Log.Warn("could not load the enabled manager modules; will retry", logging.KeyError, err)
	}
	if err := ob.releaseKeptAddress(ctx); err != nil && ctx.Err() == nil {
		ob.in.Tools.Log.Debug("the monitors still listen on their former address; will retry", logging.KeyError, err)
	}
	if ob.in.IsMember() && !ob.in.Member.Leads() {
		ob.upkeep.Suspend()
		return
	}
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	ob.runUpkeep(ctx, ob.upkeep.RunUrgent)
	if last, _, _ := ob.snapshot(); ob.life.IsUp() {
		if err := ob.newOSDs.offer(ctx, ob.in, ob.access, last.Snapshot); err != nil && ctx.Err() == nil {
			ob.in.Tools.Log.Debug("could not propose a plan for the new OSDs; will retry", logging.KeyError, err)
		}
	}
}

// repair does the recurring repairs of a single machine until ctx is done. They have their own goroutine, because some wait for OSDs.
func (ob *observer) repair(ctx context.Context) {
	for pause := installation.ObserveInterval; wait.For(ctx, pause); {
		pause = installation.ObserveInterval
		if ob.runUpkeep(ctx, ob.upkeep.Run) {
			pause = upkeepInterval
		}
	}
}

// runUpkeep runs repairs with the last observation, and reports whether there was one.
func (ob *observer) runUpkeep(ctx context.Context, run func(context.Context, rollout.Round) error) bool {
	last, _, failed := ob.snapshot()
	if failed != nil || last.At.IsZero() { // the status reports a failed poll
		return false
	}
	connecting, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	c, err := ob.access.Connect(connecting)
	if err == nil {
		err = run(ctx, rollout.Round{Ceph: c, Seen: last.Snapshot, Runtime: ob.processes.AsSingleMachine(c), Target: ob.in.Config.Ceph})
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		ob.in.Tools.Log.Warn("a recurring repair has failed; will retry", logging.KeyError, err)
	}
	return true
}

// idle reports whether the cluster can be polled at the slow interval. It returns false for a while after a slow test write, because the
// stall may have left PGs laggy.
func (ob *observer) idle() bool {
	return ob.life.IsUp() && !ob.upkeep.NeedsObservations() && time.Since(time.Unix(ob.stalled.Load(), 0)) > installation.StaleAfter
}

// grantPoolAccess gives the CSI users access to new pools.
func (ob *observer) grantPoolAccess(ctx context.Context) error {
	last, _, _ := ob.snapshot()
	var names []string
	for _, p := range last.Pools {
		if slices.Contains(p.Applications, "rbd") {
			names = append(names, p.Name)
		}
	}
	if last.At.IsZero() || slices.Equal(names, ob.admitted) || !ob.life.IsUp() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	if err := ob.access.GrantPoolAccess(ctx); err != nil {
		return err
	}
	ob.admitted = names
	return nil
}

// pollOnce polls Ceph once.
func (ob *observer) pollOnce(ctx context.Context, within time.Duration) error {
	ob.pollMu.Lock()
	defer ob.pollMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	seen, err := ob.collect(ctx)
	ob.lastMu.Lock()
	defer ob.lastMu.Unlock()
	ob.err = err
	if err == nil || ob.in.IsClient() && errors.Is(err, fault.Denied) { // a revoked client must not report its last observation
		ob.last = seen
	}
	return err
}

func (ob *observer) collect(ctx context.Context) (seen verdict.Observation, err error) {
	c, err := ob.access.Connect(ctx)
	if err != nil {
		return seen, err
	}
	observe := ob.ceph.Observe
	if ob.in.IsClient() {
		observe = admin.ObserveMonitors
	}
	if seen.Snapshot, err = observe(ctx, c); err != nil {
		if ob.in.IsClient() { // an open connection whose key was replaced only times out, but a new one is refused
			c.Renew()
		}
		return seen, err
	}
	if seen.Copies.Err != nil {
		ob.in.Tools.Log.Debug("could not determine which disks store the copies of the data", logging.KeyError, seen.Copies.Err)
	}
	if !ob.in.IsClient() {
		seen.Dead = ob.inspector.WithProposals(ctx, ob.inspector.DeadDisks(ctx, seen.OSDMap.OSDs, installation.IsUp))
		seen.Jobs = readJobs(ctx, ob.in)
	}
	return seen, nil
}

// countDue reports whether it is time to count the volumes again.
func (ob *observer) countDue(requested bool) bool {
	ob.lastMu.Lock()
	defer ob.lastMu.Unlock()
	return ob.tally.due(time.Now(), requested)
}

// count gets the numbers of volumes and orphans from the CSI services.
func (ob *observer) count(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, installation.ObserveTimeout)
	defer cancel()
	started := time.Now()
	rbd, cephfs, err := ob.countVolumes(ctx)
	timedOut := ctx.Err() != nil
	if err != nil {
		ob.in.Tools.Log.Debug("could not count volumes", logging.KeyError, err)
	}
	summary, err := volumeapi.NewClient(volumeapi.Socket(ob.in.Dir)).Summary(ctx)
	if err != nil {
		ob.in.Tools.Log.Debug("could not list orphans", logging.KeyError, err)
	}
	ob.lastMu.Lock()
	defer ob.lastMu.Unlock()
	ob.orphans.Update(summary, err, timedOut)
	ob.tally.record(statusapi.Volumes{RBD: rbd, CephFS: cephfs}, ob.orphans.All, timedOut, started, time.Now())
}

// snapshot returns the last observation, the volume counts, and the error of the last poll.
func (ob *observer) snapshot() (verdict.Observation, statusapi.Volumes, error) {
	ob.lastMu.Lock()
	defer ob.lastMu.Unlock()
	return ob.last, ob.tally.volumes, ob.err
}

// withFreeSpace measures the file system of the data directory now. That must not depend on the monitors, which exit when it is full.
func (ob *observer) withFreeSpace(seen verdict.Observation) verdict.Observation {
	free, err := ob.freeSpace(ob.in.Dir)
	seen.HostFree, seen.KnowsHostFree = free, err == nil
	return seen
}

// orphanCount returns how many orphans the last search found.
func (ob *observer) orphanCount() verdict.OrphanCounts {
	ob.lastMu.Lock()
	defer ob.lastMu.Unlock()
	return ob.orphans
}

// refresh updates the observation and the volume counts.
func (ob *observer) refresh(ctx context.Context) {
	ob.refreshObservation(ctx)
	if ob.in.State.CSI && ob.countDue(true) {
		ob.count(ctx)
	}
}

// refreshObservation polls if the last observation is old. If the poll fails, the old observation is kept.
func (ob *observer) refreshObservation(ctx context.Context) {
	last, _, failed := ob.snapshot()
	within := installation.StatusPollTimeout
	if time.Since(last.At) > installation.StaleAfter && failed == nil { // an idle cluster has no recent observation to fall back on
		within = installation.ObserveTimeout
	}
	if time.Since(last.At) > installation.MaxObservationAge {
		if err := ob.pollOnce(ctx, within); err != nil && ctx.Err() == nil {
			ob.in.Tools.Log.Debug("could not read the cluster's status", logging.KeyError, err)
		}
	}
}

// upkeepInterval is the pause between two rounds of a single machine's recurring repairs.
const upkeepInterval = 15 * time.Second

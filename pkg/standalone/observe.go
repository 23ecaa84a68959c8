package standalone

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cluster"
	"github.com/holdfast-storage/holdfast/pkg/internal/reconcile"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/preflight"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

const (
	observeInterval = 2 * time.Second
	// idleObserveInterval is the polling interval of a running cluster while no status is requested. It is long because the monitors log
	// each command.
	idleObserveInterval = time.Minute
	countInterval       = 15 * time.Second
	maxObservationAge   = time.Second     // a status request polls again if the observation is older than this
	observeTimeout      = 5 * time.Second // timeout of one poll
	statusPollTimeout   = 2 * time.Second // timeout of a poll for a status request
	staleAfter          = cluster.StaleAfter
)

// observation is a snapshot of Ceph, with the state of this machine at that time.
type observation struct {
	cluster.Snapshot

	hostFree storage.Bytes
	dead     []deadDisk
}

// observer polls the cluster and keeps the last good observation. Callers get it with its age, even if the monitors do not respond.
type observer struct {
	s    *Supervisor
	ceph cluster.Observer

	// This field lists the RBD pools at the last update of the CSI users' caps. Only the run method uses this field.
	admitted []string
	modules  moduleWatch // used only by run()

	stalled atomic.Int64 // when a test write was last slow, in Unix seconds

	pollMu sync.Mutex // one poll at a time

	mu      sync.Mutex
	last    observation
	err     error // the error of the last poll
	tally   volumeTally
	orphans orphanCounts
}

func newObserver(s *Supervisor) *observer {
	return &observer{
		s: s, ceph: cluster.Observer{OwnDisks: s.disksOfOSDs, Propose: s.withoutPolicy}, tally: volumeTally{volumes: uncounted},
	}
}

// run polls until ctx is done.
func (o *observer) run(ctx context.Context) {
	for sleep(ctx, observeInterval) {
		if last, _, err := o.snapshot(); err != nil || !o.idle() || time.Since(last.At) > idleObserveInterval {
			if err := o.pollOnce(ctx, observeTimeout); err != nil && ctx.Err() == nil {
				o.s.tools.Log.Debug("could not read the cluster's status", obs.KeyError, err)
			}
		}
		if !o.s.isClient() {
			o.maintain(ctx)
		}
		if o.s.state.CSI && o.countDue(false) {
			o.count(ctx)
		}
	}
}

// maintain does the administrator's recurring work on the cluster.
func (o *observer) maintain(ctx context.Context) {
	if err := o.grantPoolAccess(ctx); err != nil && ctx.Err() == nil {
		o.s.tools.Log.Warn("could not grant the CSI users access to new pools; will retry", obs.KeyError, err)
	}
	if err := o.followModules(ctx); err != nil && ctx.Err() == nil {
		o.s.tools.Log.Warn("could not load the enabled manager modules; will retry", obs.KeyError, err)
	}
	if err := o.s.releaseKeptAddress(ctx); err != nil && ctx.Err() == nil {
		o.s.tools.Log.Debug("the monitors still listen on their former address; will retry", obs.KeyError, err)
	}
	if o.s.isMember() && !o.s.member.leader.leads.Load() {
		o.s.upkeep.Suspend()
		return
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	o.runUpkeep(ctx, o.s.upkeep.RunUrgent)
}

// repair does the recurring repairs of a single machine until ctx is done. They have their own goroutine, because some wait for OSDs.
func (o *observer) repair(ctx context.Context) {
	for pause := observeInterval; sleep(ctx, pause); {
		if pause = observeInterval; o.runUpkeep(ctx, o.s.upkeep.Run) {
			pause = upkeepInterval
		}
	}
}

// runUpkeep runs repairs with the last observation, and reports whether there was one.
func (o *observer) runUpkeep(ctx context.Context, run func(context.Context, reconcile.Round) error) bool {
	last, _, failed := o.snapshot()
	if failed != nil || last.At.IsZero() { // the status reports a failed poll
		return false
	}
	connecting, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	c, err := o.s.connect(connecting)
	if err == nil {
		err = run(ctx, reconcile.Round{Ceph: c, Seen: last.Snapshot, Runtime: o.s.asSingleMachine(c), Target: o.s.config.Ceph})
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		o.s.tools.Log.Warn("a recurring repair has failed; will retry", obs.KeyError, err)
	}
	return true
}

// idle reports whether the cluster can be polled at the slow interval. It returns false for a while after a slow test write, because the
// stall may have left PGs laggy.
func (o *observer) idle() bool {
	return o.s.isUp() && !o.s.upkeep.NeedsObservations() && time.Since(time.Unix(o.stalled.Load(), 0)) > staleAfter
}

// grantPoolAccess gives the CSI users access to new pools.
func (o *observer) grantPoolAccess(ctx context.Context) error {
	last, _, _ := o.snapshot()
	var names []string
	for _, p := range last.Pools {
		if slices.Contains(p.Applications, "rbd") {
			names = append(names, p.Name)
		}
	}
	if last.At.IsZero() || slices.Equal(names, o.admitted) || !o.s.isUp() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	if err := o.s.grantPoolAccess(ctx); err != nil {
		return err
	}
	o.admitted = names
	return nil
}

// pollOnce polls Ceph once.
func (o *observer) pollOnce(ctx context.Context, within time.Duration) error {
	o.pollMu.Lock()
	defer o.pollMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	seen, err := o.collect(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.err = err
	if err == nil || o.s.isClient() && errors.Is(err, fault.Denied) { // a revoked client must not report its last observation
		o.last = seen
	}
	return err
}

func (o *observer) collect(ctx context.Context) (seen observation, err error) {
	c, err := o.s.connect(ctx)
	if err != nil {
		return seen, err
	}
	observe := o.ceph.Observe
	if o.s.isClient() {
		observe = cluster.ObserveMonitors
	}
	if seen.Snapshot, err = observe(ctx, c); err != nil {
		return seen, err
	}
	if seen.Copies.Err != nil {
		o.s.tools.Log.Debug("could not determine which disks store the copies of the data", obs.KeyError, seen.Copies.Err)
	}
	if !o.s.isClient() {
		seen.dead = o.s.withProposals(ctx, o.s.deadDisks(ctx, seen.OSDMap.OSDs, isUp))
	}
	seen.hostFree, err = preflight.FreeSpace(o.s.dir)
	return seen, err
}

// countDue reports whether it is time to count the volumes again.
func (o *observer) countDue(requested bool) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.tally.due(time.Now(), requested)
}

// count gets the numbers of volumes and orphans from the CSI services.
func (o *observer) count(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	started := time.Now()
	rbd, cephfs, err := o.s.countVolumes(ctx)
	timedOut := ctx.Err() != nil
	if err != nil {
		o.s.tools.Log.Debug("could not count volumes", obs.KeyError, err)
	}
	summary, err := volumeapi.NewClient(volumeapi.Socket(o.s.dir)).Summary(ctx)
	if err != nil {
		o.s.tools.Log.Debug("could not list orphans", obs.KeyError, err)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.orphans.update(summary, err, timedOut)
	o.tally.record(localapi.Volumes{RBD: rbd, CephFS: cephfs}, o.orphans.all, timedOut, started, time.Now())
}

// snapshot returns the last observation, the volume counts, and the error of the last poll.
func (o *observer) snapshot() (observation, localapi.Volumes, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.last, o.tally.volumes, o.err
}

// orphanCount returns how many orphans the last search found.
func (o *observer) orphanCount() orphanCounts {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.orphans
}

// refresh updates the observation and the volume counts.
func (o *observer) refresh(ctx context.Context) {
	o.refreshObservation(ctx)
	if o.s.state.CSI && o.countDue(true) {
		o.count(ctx)
	}
}

// refreshObservation polls if the last observation is old. If the poll fails, the old observation is kept.
func (o *observer) refreshObservation(ctx context.Context) {
	last, _, failed := o.snapshot()
	within := statusPollTimeout
	if time.Since(last.At) > staleAfter && failed == nil { // an idle cluster has no recent observation to fall back on
		within = observeTimeout
	}
	if time.Since(last.At) > maxObservationAge {
		if err := o.pollOnce(ctx, within); err != nil && ctx.Err() == nil {
			o.s.tools.Log.Debug("could not read the cluster's status", obs.KeyError, err)
		}
	}
}

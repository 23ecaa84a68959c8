// Package observe reads the state of a cluster for all parts of the operator: Ceph, in a goroutine of its own; the nodes and volumes;
// and the results of background jobs.
package observe

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
)

const (
	observeInterval = 5 * time.Second
	// CephTimeout is the timeout for one observation, or for a few commands.
	CephTimeout = 30 * time.Second
	// firstProbeTimeout is how long an observation waits for a test write if there is no recent one.
	firstProbeTimeout = 5 * time.Second
)

// Observer observes each Ceph cluster in a goroutine of its own, so that a cluster that does not respond delays no other cluster and no
// reconcile.
type Observer struct {
	Dialer  ceph.Dialer
	Log     *slog.Logger
	Changes chan event.TypedGenericEvent[*v1alpha1.CephCluster]

	mu       sync.Mutex
	running  sync.WaitGroup
	clusters map[types.NamespacedName]*watchedCluster
}

type watchedCluster struct {
	to            ceph.Endpoint
	as            ceph.Credentials
	upkeep        rollout.Upkeep
	last          Observation
	osdsChangedAt time.Time // when the number of OSDs last changed
}

// Watch returns the last observation of a cluster. The first call starts observing it, until ctx is done.
func (o *Observer) Watch(ctx context.Context, name types.NamespacedName, to ceph.Endpoint, as ceph.Credentials) Observation {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := o.clusters[name]; w != nil {
		w.to = to
		return w.last
	}
	w := o.add(name)
	w.to, w.as = to, as
	o.running.Go(func() { o.run(ctx, name, as, &w.upkeep) })
	return Observation{}
}

// add creates a cluster's entry. The caller holds mu.
func (o *Observer) add(name types.NamespacedName) *watchedCluster {
	if o.clusters == nil {
		o.clusters = map[types.NamespacedName]*watchedCluster{}
	}
	o.clusters[name] = &watchedCluster{upkeep: rollout.Upkeep{Log: o.Log, Omitted: omittedDuties}}
	return o.clusters[name]
}

// Assume makes a given observation the last one, for tests. The cluster then counts as watched, and its OSDs as unchanged for a long time.
func (o *Observer) Assume(name types.NamespacedName, seen Observation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.add(name).last = seen
}

// Wait returns when no cluster is observed any longer.
func (o *Observer) Wait() { o.running.Wait() }

func (o *Observer) run(ctx context.Context, name types.NamespacedName, as ceph.Credentials, upkeep *rollout.Upkeep) {
	src := observationSource{log: o.Log, upkeep: upkeep}
	defer src.probes.Wait()
	for ctx.Err() == nil {
		results := make(chan Observation, 1)
		go func() { results <- src.next(ctx, o.Dialer, o.endpoint(name), as) }()
		select {
		case seen := <-results:
			o.record(ctx, name, seen)
		case <-time.After(admin.StaleAfter - observeInterval + time.Second): // the status must not show the old verdict meanwhile
			o.Notify(ctx, name)
			o.record(ctx, name, <-results)
		}
		wait.For(ctx, observeInterval)
	}
}

// observationSource takes the observations of one cluster.
type observationSource struct {
	log       *slog.Logger
	snapshots admin.Observer
	probe     admin.WriteProbe
	upkeep    *rollout.Upkeep
	probes    sync.WaitGroup
	probed    chan struct{} // closed when the last probe has finished; nil before the first
}

func (s *observationSource) next(ctx context.Context, dialer ceph.Dialer, to ceph.Endpoint, as ceph.Credentials) Observation {
	limited, cancel := context.WithTimeout(ctx, CephTimeout)
	defer cancel()
	c, err := dialer.Dial(limited, to, as)
	if err != nil {
		return Observation{Err: fmt.Errorf("no monitor responds: %w", err)}
	}
	seen, err := Take(limited, c, &s.snapshots)
	if err != nil {
		return Observation{Err: fmt.Errorf("the monitors do not respond: %w", err)}
	}
	if err := s.upkeep.RunUrgent(limited, rollout.Round{Ceph: c, Seen: seen.Snapshot}); err != nil {
		s.log.Warn("a recurring repair has failed; will retry", "error", err)
	}
	seen.Probe = s.testWrites(ctx, c, seen.Snapshot)
	return seen
}

// testWrites starts a probe in the background unless one is running, so that stalled writes do not delay the observations.
func (s *observationSource) testWrites(ctx context.Context, c ceph.Cluster, snapshot admin.Snapshot) health.Probe {
	select {
	case <-s.probed:
		s.probed = nil
	default:
	}
	if s.probed == nil {
		done := make(chan struct{})
		s.probed = done
		s.probes.Go(func() {
			defer close(done)
			_ = s.probe.Try(ctx, c, snapshot) // a failure is reported later, by Result
		})
	}
	if s.probe.Result(snapshot) == health.ProbeMissing { // for example after the operator has restarted
		select {
		case <-s.probed:
		case <-time.After(firstProbeTimeout):
		}
	}
	return s.probe.Result(snapshot)
}

// endpoint returns the current monitors of a cluster.
func (o *Observer) endpoint(name types.NamespacedName) ceph.Endpoint {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := o.clusters[name]; w != nil {
		return w.to
	}
	return ceph.Endpoint{}
}

// Dial returns the administrator's connection to a cluster that is being observed.
func (o *Observer) Dial(ctx context.Context, name types.NamespacedName) (ceph.Cluster, error) {
	o.mu.Lock()
	w := o.clusters[name]
	o.mu.Unlock()
	if w == nil {
		return nil, ErrNotObserved
	}
	return o.Dialer.Dial(ctx, o.endpoint(name), w.as)
}

// UpkeepOf returns the state of a cluster's recurring repairs, or nil if the cluster is not being observed.
func (o *Observer) UpkeepOf(name types.NamespacedName) *rollout.Upkeep {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := o.clusters[name]; w != nil {
		return &w.upkeep
	}
	return nil
}

// Last returns the last observation of a cluster, and how long the number of OSDs has been unchanged.
func (o *Observer) Last(name types.NamespacedName) (Observation, time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if w := o.clusters[name]; w != nil {
		return w.last, time.Since(w.osdsChangedAt)
	}
	return Observation{}, 0
}

// Pending reports whether the first observation of a cluster is in progress.
func (o *Observer) Pending(name types.NamespacedName) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	w := o.clusters[name]
	return w != nil && !w.last.Attempted()
}

// record stores an observation, and triggers a reconcile if it differs from the last one. It ignores an observation that the operator's
// shutdown interrupted.
func (o *Observer) record(ctx context.Context, name types.NamespacedName, seen Observation) {
	o.mu.Lock()
	w := o.clusters[name]
	if w == nil || ctx.Err() != nil {
		o.mu.Unlock()
		return
	}
	if seen.Err == nil && seen.Usable == 0 { // the maps could not be read this time
		seen.Usable, seen.Used = w.last.Usable, w.last.Used
	}
	if w.last.TotalOSDs() != seen.TotalOSDs() || w.last.UpOSDs() != seen.UpOSDs() {
		w.osdsChangedAt = time.Now()
	}
	changed := seen.differs(w.last)
	w.last = seen
	o.mu.Unlock()
	if changed {
		o.Notify(ctx, name)
	}
}

// Notify triggers a reconcile of a cluster.
func (o *Observer) Notify(ctx context.Context, name types.NamespacedName) {
	object := &v1alpha1.CephCluster{}
	object.Namespace, object.Name = name.Namespace, name.Name
	select {
	case o.Changes <- event.TypedGenericEvent[*v1alpha1.CephCluster]{Object: object}:
	case <-ctx.Done():
	}
}

// omittedDuties has the recurring repairs that the cluster's controller leaves out.
var omittedDuties = map[rollout.Duty]string{
	rollout.RecreateFilesystem: "each CephFilesystem recreates its own file system, with the pools of its spec",
	rollout.ReserveSnapshots:   "the CSI controller cannot tell the snapshots of backups from those of users",
}

// ErrNotObserved is returned for every cluster briefly after the operator starts, until the first observation has finished.
var ErrNotObserved = errors.New("the operator has not queried the monitors yet")

// Package failover moves the pods of a dead node, restarts pods whose mounts are broken, and reports both.
//
// Invariant: a pod is deleted by force only after the OSDs refuse all of its node's clients for its volumes. The CSI controller repeats
// that fence before it gives a volume to another node, so a wrong decision costs a restart, and never causes a second writer.
//
// Package decide says when a node is dead. DESIGN.md has the reasons for the mechanism.
package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/identity"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/observe"
)

const (
	observeInterval = 2 * time.Second
	moveInterval    = 250 * time.Millisecond // a pass calls no server unless a node is dead or back
	mountsInterval  = 5 * time.Second
	siteInterval    = 15 * time.Second
)

// Watcher watches the nodes and mounts of the namespace's CephCluster. A standby operator measures the nodes' silences too, so that it can
// act at once if the leader has died with the node.
type Watcher struct {
	API       client.Client // without a cache
	Cache     client.Reader // for Nodes and the CephCluster
	Namespace string
	Dialer    ceph.Dialer
	Log       *slog.Logger
	Elected   <-chan struct{} // closed when this operator leads
	// Notify is called when the findings have changed.
	Notify func(context.Context, types.NamespacedName)

	started  time.Time
	site     atomic.Pointer[site]
	findings atomic.Pointer[Findings]
	obstacle sync.Map // by node: why its last failover has failed

	mu       sync.Mutex
	silences decide.Silences
}

// site is the way to a Ceph cluster.
type site struct {
	uid      types.UID
	id       identity.Identity
	monitors []daemon.Monitor
	to       ceph.Endpoint
	as       ceph.Credentials
	readAt   time.Time
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (*Watcher) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (w *Watcher) Start(ctx context.Context) error {
	w.started = time.Now()
	var loops sync.WaitGroup
	defer loops.Wait()
	repeat := func(what string, interval time.Duration, pass func(context.Context, *site) error) {
		loops.Go(func() {
			wait.Repeat(ctx, interval, func() error {
				ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
				defer cancel()
				if s := w.site.Load(); s != nil {
					return pass(ctx, s)
				}
				return nil
			}, func(err error) {
				w.Log.Warn("a check of the nodes has failed; will retry", "step", what, logging.KeyError, err)
			})
		})
	}
	loops.Go(func() {
		wait.Repeat(ctx, mountsInterval, func() error { return w.findSite(ctx) }, func(err error) {
			w.Log.Debug("cannot reach the cluster to watch its nodes; will retry", logging.KeyError, err)
		})
	})
	repeat("read the Leases", observeInterval, w.readLeases)
	repeat("ask Ceph", observeInterval, w.askCeph)
	select {
	case <-ctx.Done():
	case <-w.Elected:
		repeat("move pods", moveInterval, (&mover{Watcher: w}).pass)
		repeat("check the mounts", mountsInterval, (&inspector{Watcher: w}).pass)
	}
	return nil
}

// findSite follows the cluster's monitors, and keeps the connection open, because a new one is slow while a monitor is dead.
func (w *Watcher) findSite(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, observe.CephTimeout)
	defer cancel()
	cluster, err := observe.ClusterOf(ctx, w.Cache, w.Namespace)
	if errors.Is(err, fault.Precondition) || err == nil && (!cluster.DeletionTimestamp.IsZero() || cluster.Status.FSID == "") {
		w.site.Store(nil)
		w.findings.Store(nil)
		return nil
	} else if err != nil {
		return err
	}
	if last := w.site.Load(); last != nil && last.uid == cluster.UID && time.Since(last.readAt) < siteInterval {
		return nil
	}
	name, s := client.ObjectKeyFromObject(cluster), &site{uid: cluster.UID, readAt: time.Now()}
	list, err := observe.MonitorList(ctx, w.API, name)
	if err != nil || len(list.Monitors) == 0 {
		return err
	}
	if s.id, err = identity.Read(ctx, w.API, name, cluster.Status.FSID); err != nil {
		return err
	}
	if s.to, s.as, err = s.id.Admin(list.Endpoints()); err != nil {
		return fmt.Errorf("read the administrator's key: %w", err)
	}
	s.monitors = list.Monitors
	w.site.Store(s)
	_, err = w.dial(ctx, s)
	return err
}

func (w *Watcher) dial(ctx context.Context, s *site) (ceph.Cluster, error) {
	return w.Dialer.Dial(ctx, s.to, s.as)
}

package coordinator

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// observeTimeout is how long Ceph may take to respond. Prometheus waits for ten seconds.
const observeTimeout = 5 * time.Second

// cephWatch observes Ceph whenever the leader's metrics are requested, and stores the last good snapshot.
type cephWatch struct {
	mu       sync.Mutex
	observer admin.Observer
	fsid     string
	last     admin.Snapshot
}

// currentMetrics returns Ceph's current metrics. If the monitors do not respond, it returns the last known metrics and their age.
func (w *cephWatch) currentMetrics(ctx context.Context, connect func() (ceph.Cluster, error)) metrics.Cluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	err := w.observe(ctx, connect)
	figures := w.last.Figures(admin.Evidence{Snapshot: w.last, Err: err}.Report())
	figures.FSID = w.fsid
	return figures
}

func (w *cephWatch) observe(ctx context.Context, connect func() (ceph.Cluster, error)) error {
	c, err := connect()
	if err != nil {
		return err
	}
	if w.fsid == "" {
		if w.fsid, err = c.FSID(ctx); err != nil {
			return err
		}
	}
	now, err := w.observer.Observe(ctx, c)
	if err == nil {
		w.last = now
	}
	return err
}

package survey

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/metrics"
)

// StaleAfter is the age of an observation at which the cluster's health counts as unknown.
const StaleAfter = 15 * time.Second

// pollTimeout is how long a cluster may take to respond. Prometheus waits for ten seconds.
const pollTimeout = 5 * time.Second

// Watcher observes a cluster whenever its metrics are requested, and stores the last good observation.
type Watcher struct {
	Connected func() (ceph.Cluster, error)

	mu    sync.Mutex
	fsid  string
	last  Look
	space Space
	at    time.Time // zero if the cluster was never observed
}

// Figures returns the current metrics. If the cluster does not respond, it returns the last known metrics and their age.
func (w *Watcher) Figures(ctx context.Context) metrics.Cluster {
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	_ = w.poll(ctx) // a failure is visible as the growing age of the metrics
	c := w.last.Figures()
	c.FSID, c.Age = w.fsid, time.Since(w.at).Seconds()
	if w.at.IsZero() {
		c.Age = -1
	}
	if w.at.IsZero() || time.Since(w.at) > StaleAfter {
		c.Health = health.Unknown
	}
	return c
}

func (w *Watcher) poll(ctx context.Context) error {
	cluster, err := w.Connected()
	if err != nil {
		return err
	}
	if w.fsid == "" {
		if w.fsid, err = cluster.FSID(ctx); err != nil {
			return err
		}
	}
	now, err := Of(ctx, cluster)
	if err != nil {
		return err
	}
	if now.Usage == nil {
		now.Usage = w.last.Usage
	}
	if footprint, err := w.space.Footprint(ctx, cluster, now.OSDs.Epoch); err == nil { // on error, still report the other figures
		Correct(now.Pools, footprint, now.Usage)
	}
	w.last, w.at = now, time.Now()
	return nil
}

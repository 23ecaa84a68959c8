package supervisor

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/control/admin"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

const (
	probeInterval = 3 * time.Second
	// probeTimeout is the timeout of the write probe during bring-up. The supervisor's OSD map may predate the OSDs' start, and librados
	// requests a newer map only for an operation that has waited for some seconds (objecter_timeout).
	probeTimeout = 30 * time.Second
)

// prober tests whether the cluster accepts writes.
type prober struct {
	access   *installation.CephAccess
	life     *installation.Lifecycle
	observer *observer

	probe   admin.WriteProbe
	probing *keylock.Locks // one probe at a time
}

// probeWrites runs write probes until ctx is done. Errors appear in the status.
func (s *prober) probeWrites(ctx context.Context) {
	for last := time.Now(); wait.For(ctx, probeInterval); last = time.Now() {
		err := s.probeOnce(ctx)
		if time.Since(last) > probeInterval+time.Second { // includes the sleep, in case the whole machine was paused
			s.observer.stalled.Store(time.Now().Unix())
		}
		if err != nil && s.life.IsUp() {
			s.observer.refreshObservation(ctx) // the probe may have failed because the cluster is full
		}
	}
}

// probeOnce runs a write probe now. If a probe is already running, it first waits for that probe to finish.
func (s *prober) probeOnce(ctx context.Context) error {
	release, err := s.probing.Lock(ctx, "probe")
	if err != nil {
		return err
	}
	defer release()
	seen, _, _ := s.observer.snapshot()
	if seen.At.IsZero() {
		return fault.New(fault.Unavailable, "the cluster's status has not been read yet")
	}
	c, err := s.access.Connect(ctx)
	if err != nil {
		return err
	}
	return s.probe.Try(ctx, c, seen.Snapshot)
}

func (s *prober) probeResult() health.Probe {
	seen, _, _ := s.observer.snapshot()
	return s.probe.Result(seen.Snapshot)
}

// awaitProbe probes until a write succeeds or the time limit expires. It does nothing if a recent probe has succeeded. A failure shows in
// the status.
func (s *prober) awaitProbe(ctx context.Context, limit time.Duration) {
	if s.probeResult() == health.ProbeWritten {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	_ = wait.Poll(ctx, time.Second, func(ctx context.Context) (bool, error) {
		err := s.probeOnce(ctx)
		return err == nil, err
	})
}

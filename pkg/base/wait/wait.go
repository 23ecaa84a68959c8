// Package wait has pauses, polling, retries and loops. All of them end with their context.
package wait

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Interval is the pause between two attempts of Within.
const Interval = 100 * time.Millisecond

// For waits for a time, and reports false if ctx is done first.
func For(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// Poll calls fn until it returns true or ctx is done. The error for a timeout includes fn's last error.
func Poll(ctx context.Context, every time.Duration, fn func(context.Context) (bool, error)) error {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var last error
	for {
		select {
		case <-ctx.Done():
			if last != nil {
				return fmt.Errorf("%w; the last error: %w", ctx.Err(), last)
			}
			return ctx.Err()
		case <-timer.C:
		}
		ok, err := fn(ctx)
		if ok {
			return nil
		}
		if ctx.Err() == nil {
			last = err
		}
		timer.Reset(every)
	}
}

// Within polls fn for at most d, and returns a descriptive error on timeout.
func Within(ctx context.Context, d time.Duration, what, see string, fn func(context.Context) (bool, error)) error {
	limited, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	err := Poll(limited, Interval, fn)
	if err != nil && ctx.Err() == nil {
		return fault.New(fault.Unavailable, "%s within %s; see %s: %w", what, d, see, err)
	}
	return err
}

// RecountPause returns the minimum pause before an expensive count for the status is repeated. On a large cluster, it limits counting to 5%
// of the time. With few items the pause stays short even after a slow count: the slowness then means that the cluster or the machine was
// stalled, and a long pause would only keep an outdated number in the status. A negative count means that counting failed.
func RecountPause(count int, took time.Duration) time.Duration {
	const perItem, afterFailure = 50 * time.Millisecond, 30 * time.Second
	if count < 0 {
		return min(20*took, afterFailure)
	}
	return min(20*took, time.Duration(count)*perItem)
}

// Repeat runs a job after each interval until ctx is done. It reports an error only if it differs from that of the previous run.
func Repeat(ctx context.Context, interval time.Duration, job func() error, report func(error)) {
	for last := ""; For(ctx, interval); {
		switch err := job(); {
		case err == nil:
			last = ""
		case ctx.Err() == nil && err.Error() != last:
			last = err.Error()
			report(err)
		}
	}
}

// Loop repeats a pass, and can be woken between two.
type Loop chan struct{}

// NewLoop returns a Loop.
func NewLoop() Loop { return make(Loop, 1) }

// Run calls pass whenever ready returns true, until ctx is done.
func (l Loop) Run(ctx context.Context, interval time.Duration, ready func() bool, pass func()) {
	for {
		pause := time.Second
		if ready() {
			pass()
			pause = interval
		}
		select {
		case <-ctx.Done():
			return
		case <-l:
		case <-time.After(pause):
		}
	}
}

// Wake starts the next pass early.
func (l Loop) Wake() {
	select {
	case l <- struct{}{}:
	default:
	}
}

package mirrors

import (
	"cmp"
	"context"
	"sync"
	"time"
)

// tasks runs the work that takes longer than a reconcile.
type tasks struct {
	lifetime context.Context //nolint:containedctx // the work outlives the reconcile that starts it
	mu       sync.Mutex
	byKey    map[string]*task
	running  sync.WaitGroup
}

type task struct {
	done           chan struct{}
	err            error
	started, ended time.Time
}

const (
	// retryPause follows a task that has failed.
	retryPause = 10 * time.Second
	// pastChecks is the time after which a repeated task no longer reports the failure of its predecessor.
	pastChecks = 2 * time.Minute
)

// run starts work unless it is running, and waits for a moment. It reports a success once. Otherwise it returns the last failure, if any.
func (t *tasks) run(key string, work func(context.Context) error) (isDone bool, err error) {
	t.mu.Lock()
	current := t.byKey[key]
	if current == nil || current.err != nil && !current.ended.IsZero() && time.Since(current.ended) > retryPause {
		current = t.startLocked(key, cmp.Or(current, &task{}).err, work)
	}
	t.mu.Unlock()
	select {
	case <-current.done:
	case <-time.After(2 * time.Second):
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if isDone = !current.ended.IsZero() && current.err == nil; isDone {
		delete(t.byKey, key)
	}
	if current.ended.IsZero() && time.Since(current.started) > pastChecks {
		return false, nil
	}
	return isDone, current.err
}

// isUnderWay reports whether a task is running, or has a success that run has not reported.
func (t *tasks) isUnderWay(key string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	current := t.byKey[key]
	return current != nil && (current.ended.IsZero() || current.err == nil)
}

func (t *tasks) startLocked(key string, lastFailure error, work func(context.Context) error) *task {
	started, kept := &task{done: make(chan struct{}), started: time.Now(), err: cmp.Or(t.lifetime.Err(), lastFailure)}, map[string]*task{}
	if t.lifetime.Err() != nil {
		return started
	}
	for other, known := range t.byKey {
		if known.ended.IsZero() || time.Since(known.ended) < time.Hour {
			kept[other] = known
		}
	}
	t.byKey, kept[key] = kept, started
	t.running.Go(func() {
		defer close(started.done)
		err := work(t.lifetime)
		t.mu.Lock()
		defer t.mu.Unlock()
		started.err, started.ended = err, time.Now()
	})
	return started
}

// wait must be called after the lifetime.
func (t *tasks) wait() {
	t.mu.Lock()
	t.byKey = nil
	t.mu.Unlock()
	t.running.Wait()
}

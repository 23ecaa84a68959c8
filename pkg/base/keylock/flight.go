package keylock

import (
	"context"
	"sync"
	"time"
)

// This file runs one task at a time for each key, detached from its caller. A caller whose context is cancelled returns at once, and
// the task runs to completion. Concurrent calls for the same key wait for each other instead of failing.

// Group owns the tasks that Do has started. The zero value is not usable; see New.
type Group struct {
	limit time.Duration
	locks *Locks
	work  sync.WaitGroup
}

// NewGroup returns a Group whose tasks time out after limit.
func NewGroup(limit time.Duration) *Group {
	return &Group{limit: limit, locks: New()}
}

// Do waits until key is free and runs fn with a context that has ctx's values but not its cancellation. It returns fn's result, or
// ctx.Err() if ctx is cancelled first.
func Do[T any](ctx context.Context, g *Group, key string, fn func(context.Context) (T, error)) (T, error) {
	type outcome struct {
		value T
		err   error
	}
	var zero T
	release, err := g.locks.Lock(ctx, key)
	if err != nil {
		return zero, err
	}
	done := make(chan outcome, 1)
	g.work.Go(func() {
		defer release()
		work, cancel := context.WithTimeout(context.WithoutCancel(ctx), g.limit)
		defer cancel()
		value, err := fn(work)
		done <- outcome{value, err}
	})
	select {
	case o := <-done:
		return o.value, o.err
	case <-ctx.Done():
		return zero, ctx.Err()
	}
}

// Wait returns when all tasks have finished. No task may be started after Wait is called.
func (g *Group) Wait() { g.work.Wait() }

package native

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/keylock"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// memoAge is how long a response is cached. Hundreds of concurrent volume creations then list the pools once a second, not once each.
const memoAge = time.Second

// memo briefly caches the result of a query. Callers that arrive during the query wait for its result.
type memo[T any] struct {
	locks *keylock.Locks
	at    time.Time
	value T
}

func newMemo[T any]() *memo[T] { return &memo[T]{locks: keylock.New()} }

func (m *memo[T]) get(ctx context.Context, query func(context.Context) (T, error)) (T, error) {
	release, err := m.locks.Lock(ctx, "")
	if err != nil {
		var zero T
		return zero, err
	}
	defer release()
	if !m.at.IsZero() && time.Since(m.at) < memoAge && !ceph.WantsFresh(ctx) {
		return m.value, nil
	}
	value, err := query(ctx)
	if err == nil {
		m.at, m.value = time.Now(), value
	}
	return value, err
}

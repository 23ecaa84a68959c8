// Package keylock serialises work by key: each key has one holder at a time, and the others wait until their context is done. Unused keys
// take no memory.
package keylock

import (
	"context"
	"sync"
)

// Locks is a set of locks, one for each key. Create it with New.
type Locks struct {
	mu    sync.Mutex
	locks map[string]*lockEntry
}

type lockEntry struct {
	slot  chan struct{}
	users int
}

// New returns a set of locks, all unlocked.
func New() *Locks { return &Locks{locks: map[string]*lockEntry{}} }

// Lock waits for the key, or returns ctx's error. Call the returned function once to unlock.
func (k *Locks) Lock(ctx context.Context, key string) (func(), error) {
	k.mu.Lock()
	w := k.locks[key]
	if w == nil {
		w = &lockEntry{slot: make(chan struct{}, 1)}
		k.locks[key] = w
	}
	w.users++
	k.mu.Unlock()
	leave := func() {
		k.mu.Lock()
		if w.users--; w.users == 0 {
			delete(k.locks, key)
		}
		k.mu.Unlock()
	}
	select {
	case w.slot <- struct{}{}:
		return func() { <-w.slot; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}

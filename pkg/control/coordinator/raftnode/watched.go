package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// timedStore is a store that tracks how long its writes have been in progress, so that a separate goroutine can detect a hung disk. Raft
// cannot detect one: the leader's commits never finish, but it still sends heartbeats, so no follower starts an election.
type timedStore struct {
	*raftboltdb.BoltStore

	mu         sync.Mutex
	next       int
	inProgress map[int]time.Time
}

var (
	_ raft.LogStore    = (*timedStore)(nil)
	_ raft.StableStore = (*timedStore)(nil)
)

func newTimedStore(b *raftboltdb.BoltStore) *timedStore {
	return &timedStore{BoltStore: b, inProgress: map[int]time.Time{}}
}

// oldestWriteAge returns the age of the oldest write in progress, or 0.
func (w *timedStore) oldestWriteAge() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	var longest time.Duration
	for _, since := range w.inProgress {
		longest = max(longest, time.Since(since))
	}
	return longest
}

func (w *timedStore) timed(write func() error) error {
	w.mu.Lock()
	id := w.next
	w.next++
	w.inProgress[id] = time.Now()
	w.mu.Unlock()
	defer func() {
		w.mu.Lock()
		delete(w.inProgress, id)
		w.mu.Unlock()
	}()
	return write()
}

// StoreLog writes an entry.
func (w *timedStore) StoreLog(l *raft.Log) error {
	return w.timed(func() error { return w.BoltStore.StoreLog(l) })
}

// StoreLogs writes entries.
func (w *timedStore) StoreLogs(l []*raft.Log) error {
	return w.timed(func() error { return w.BoltStore.StoreLogs(l) })
}

// DeleteRange removes entries.
func (w *timedStore) DeleteRange(first, last uint64) error {
	return w.timed(func() error { return w.BoltStore.DeleteRange(first, last) })
}

// Set writes a value.
func (w *timedStore) Set(k, v []byte) error {
	return w.timed(func() error { return w.BoltStore.Set(k, v) })
}

// SetUint64 writes a number.
func (w *timedStore) SetUint64(k []byte, v uint64) error {
	return w.timed(func() error { return w.BoltStore.SetUint64(k, v) })
}

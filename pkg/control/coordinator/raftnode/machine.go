package raftnode

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
)

// machine adapts package fsm to raft.FSM.
type machine struct {
	mu      sync.RWMutex
	state   *fsm.State
	changed chan struct{} // closed with the next change
	// roster is that of the state. Heartbeats read it, so it must not wait for mu.
	roster atomic.Pointer[fsm.Roster]
}

var _ raft.FSM = (*machine)(nil)

func newMachine() *machine { return &machine{state: fsm.New(), changed: make(chan struct{})} }

// next returns a channel that is closed when the state changes.
func (m *machine) next() <-chan struct{} {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.changed
}

// notify wakes the goroutines that wait for a change. The caller holds mu.
func (m *machine) notify() {
	m.roster.Store(m.state.Roster)
	close(m.changed)
	m.changed = make(chan struct{})
}

func (m *machine) isRevoked(key string) bool { return m.roster.Load().Revokes(key) }

func (m *machine) view(f func(*fsm.State)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	f(m.state)
}

// Apply applies a committed command. An undecodable command stops the process: a member that skipped it would silently diverge from the
// others.
func (m *machine) Apply(l *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.Type != raft.LogCommand {
		return nil
	}
	c, err := fsm.Decode(l.Data)
	if err != nil {
		panic(fmt.Sprintf("entry %d of the coordinators' Raft log: %v", l.Index, err))
	}
	defer m.notify()
	return m.state.Apply(c)
}

// snapshot is the state at one index.
type snapshot []byte

// Snapshot encodes the state. Commands are blocked meanwhile.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	data, err := m.state.Encode()
	return snapshot(data), err
}

// Persist writes the snapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s); err != nil {
		_ = sink.Cancel()
		return fmt.Errorf("write snapshot: %w", err)
	}
	if err := sink.Close(); err != nil {
		return fmt.Errorf("close snapshot: %w", err)
	}
	return nil
}

// Release does nothing: a snapshot holds no resources.
func (snapshot) Release() {}

// Restore replaces the state with the state in a snapshot.
func (m *machine) Restore(r io.ReadCloser) error {
	defer r.Close()
	data, err := io.ReadAll(r)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	s, err := fsm.DecodeState(data)
	if err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = s
	m.notify()
	return nil
}

package mirror

import (
	"errors"
	"fmt"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// meter enforces a peer's space across its concurrent transfers.
type meter struct {
	mu     sync.Mutex
	used   map[string]map[string]storage.Bytes // by peer and mirror
	active map[string]bool
}

var errOverLimit = fault.As(fault.Exhausted, errors.New("the peer's space is used up"))

func (s *shared) adviceOnSpace(p peerState) string {
	return s.advice(fmt.Sprintf("run `holdfast mirror set %s --space SIZE`", shell.Quote(p.Name)), "set spec.space of the MirrorPeer "+p.Name)
}

func (s *shared) errNoSpace(p peerState) error {
	return fault.New(fault.Exhausted, "the copies would need more than their limit of %s: in the receiving cluster, %s, or keep fewer "+
		"snapshots of the copies", p.Space, s.adviceOnSpace(p))
}

// open starts a transfer to one of a peer's mirrors.
func (m *meter) open(p peerState, all []mirror, own mirror) (charge func(storage.Bytes) error, release func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.used == nil {
		m.used, m.active = map[string]map[string]storage.Bytes{}, map[string]bool{}
	}
	used := map[string]storage.Bytes{}
	for _, other := range all {
		used[other.key()] = other.used()
		if m.active[other.key()] {
			used[other.key()] = m.used[p.Name][other.key()]
		}
	}
	m.used[p.Name], m.active[own.key()] = used, true
	charge = func(more storage.Bytes) error {
		m.mu.Lock()
		defer m.mu.Unlock()
		total := more
		for _, space := range m.used[p.Name] {
			total += space
		}
		if total > p.Space {
			return errOverLimit
		}
		m.used[p.Name][own.key()] += more
		return nil
	}
	return charge, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.active, own.key())
	}
}

package rollout

import (
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
)

const (
	// monitorJoinTimeout is how long a new monitor may take to join the quorum. Its node may have to pull the image.
	monitorJoinTimeout = 10 * time.Minute
	// ElectionTime is the minimum time that a monitor must be out of the quorum before it counts as lost. An election can briefly exclude a
	// monitor.
	ElectionTime = 15 * time.Second
)

// LostAfter returns how long a monitor may be out of the quorum before it is replaced: usually timeout, but at least maintenance if its
// node is in maintenance. A new monitor has its own timeout, because a maintenance may be waiting for it.
func LostAfter(m daemon.Monitor, node decide.Node, timeout, maintenance time.Duration) time.Duration {
	switch {
	case m.Joins:
		return max(timeout, monitorJoinTimeout)
	case node.Cordoned:
		return max(timeout, maintenance)
	default:
		return timeout
	}
}

// Absences records when this process first saw each monitor out of the quorum. The zero value is ready to use.
type Absences struct {
	mu       sync.Mutex
	outSince map[string]time.Time // by FSID and monitor ID
}

// recordQuorum clears the recorded absence of each monitor that is in the quorum.
func (a *Absences) recordQuorum(fsid string, quorum []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, id := range quorum {
		delete(a.outSince, fsid+" "+id)
	}
}

// Reset forgets all absences. A process that has not been watching does not know whether a monitor was back in between.
func (a *Absences) Reset() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.outSince = nil
}

// Since returns how long a monitor has been out, counting from the first call.
func (a *Absences) Since(fsid, id string, now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.outSince == nil {
		a.outSince = map[string]time.Time{}
	}
	if _, known := a.outSince[fsid+" "+id]; !known {
		a.outSince[fsid+" "+id] = now
	}
	return now.Sub(a.outSince[fsid+" "+id])
}

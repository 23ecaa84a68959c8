package raftnode

import "sync"

// readBatcher lets many readers share one barrier. A barrier is a log entry whose commit proves that this member is the leader and has
// applied all earlier entries. A reader's barrier always starts after the reader has arrived.
type readBatcher struct {
	mu      sync.Mutex
	waiting *round
	running bool
}

// round represents one barrier, which is shared by the readers that arrived while the previous barrier was running.
type round struct {
	done chan struct{}
	err  error
}

// join adds the caller to the next barrier.
func (r *readBatcher) join(barrier func() error) *round {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiting == nil {
		r.waiting = &round{done: make(chan struct{})}
	}
	if !r.running {
		r.running = true
		go r.run(barrier) // exits when no reader waits; raft completes every barrier at shutdown
	}
	return r.waiting
}

func (r *readBatcher) run(barrier func() error) {
	for {
		r.mu.Lock()
		now := r.waiting
		r.waiting = nil
		if now == nil {
			r.running = false
			r.mu.Unlock()
			return
		}
		r.mu.Unlock()
		now.err = barrier()
		close(now.done)
	}
}

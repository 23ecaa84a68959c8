package backend

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	sourceWait  = 2 * time.Second  // how long an overview waits for its sources
	readTimeout = 30 * time.Second // the timeout for one read
	slowRead    = 12 * time.Second // if the data is overdue by this much, an unfinished read is reported as an error
	// costFactor sets the extra pause between reads of a slow source, as a multiple of the last read's duration. The pause limits the load on
	// a large cluster.
	costFactor = 3
	maxPause   = time.Minute
)

// source caches the result of a function that may be slow. One read runs at a time, and outlives the request that started it.
type source[T any] struct {
	kind  model.SourceKind
	read  func(context.Context) (T, error)
	pause time.Duration
	start func(func(context.Context))

	mu      sync.Mutex
	value   T
	at      time.Time
	err     error
	due     time.Time
	slack   time.Duration // the extra pause that results from the last read's duration
	started time.Time     // zero if no read is running
	done    chan struct{} // closed when the latest read has finished
	again   bool          // the running read may have missed a change
}

// refresh starts a read if one is due. The returned channel is closed once the caller need not wait for a read any longer.
func (s *source[T]) refresh() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.started.IsZero() && !time.Now().Before(s.due):
		s.started, s.done = time.Now(), make(chan struct{})
		s.start(s.run)
	case !s.started.IsZero() && time.Since(s.started) > sourceWait:
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return s.done
}

func (s *source[T]) run(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	value, err := s.read(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.err, s.due = err, now.Add(min(s.pause, plansPause))
	if err == nil {
		s.value, s.at, s.due = value, now, now.Add(s.pause)
		if s.pause >= storagePause { // never delay the health sources: a change must show quickly
			s.slack = min(costFactor*now.Sub(s.started), maxPause)
			s.due = s.due.Add(s.slack)
		}
	}
	if s.again {
		s.due, s.again = now, false
	}
	s.started = time.Time{}
	close(s.done)
}

// invalidate makes the next refresh read again.
func (s *source[T]) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.due, s.again = time.Time{}, !s.started.IsZero()
}

// await waits for a read that has started after the last invalidation.
func (s *source[T]) await(ctx context.Context) {
	for again := true; again; {
		s.refresh()
		s.mu.Lock()
		done := s.done
		again = s.again
		s.mu.Unlock()
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}

// last returns the latest successful result, which the caller must not change.
func (s *source[T]) last() (T, model.Source) {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := model.Source{Kind: s.kind, At: s.at}
	running := !s.started.IsZero()
	switch {
	case s.err != nil:
		state.Error = s.err.Error()
	case running && time.Since(s.at) > s.pause+s.slack+slowRead:
		state.Error = "there is no response yet"
	}
	return s.value, state
}

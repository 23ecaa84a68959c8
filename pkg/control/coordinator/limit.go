package coordinator

import (
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// The rate limit for each caller: a burst size, and a sustained rate in calls per second. An agent that reports steps and polls for work
// stays far below the limit.
const (
	callBurst      = 1000
	callsPerSecond = 500
	// maxCallers limits the number of token buckets. The buckets of idle callers are dropped first.
	maxCallers = 4096
)

// limiter limits the rate of each caller's calls by a token bucket.
type limiter struct {
	mu      sync.Mutex
	callers map[string]*bucket
}

type bucket struct {
	tokens float64
	at     time.Time
}

// allow takes a token from the caller's bucket. It returns fault.Exhausted if the bucket is empty.
func (l *limiter) allow(who string, now time.Time) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	b, ok := l.callers[who]
	if !ok {
		l.evictIdle(now)
		b = &bucket{tokens: callBurst, at: now}
		l.callers[who] = b
	}
	if gone := now.Sub(b.at).Seconds(); gone > 0 {
		b.tokens, b.at = min(callBurst, b.tokens+gone*callsPerSecond), now
	}
	if b.tokens < 1 {
		return fault.New(fault.Exhausted, "%s exceeds the rate limit of %d calls per second: retry later", who, callsPerSecond)
	}
	b.tokens--
	return nil
}

// evictIdle drops the buckets of idle callers when the limit is reached.
func (l *limiter) evictIdle(now time.Time) {
	if len(l.callers) < maxCallers {
		return
	}
	for who, b := range l.callers {
		if now.Sub(b.at).Seconds()*callsPerSecond >= callBurst { // the caller's bucket is full again
			delete(l.callers, who)
		}
	}
}

package accounts

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
)

const (
	// After freeFailures, a name must wait for minPause, and each further failure doubles that up to maxPause. A login link still works.
	freeFailures       = 5
	minPause, maxPause = time.Minute, time.Hour
	forgetFailures     = 24 * time.Hour
	// maxUnknownNames limits the memory for names without an account. They are delayed too, or the delay would reveal the accounts.
	maxUnknownNames = 10_000
	maxWaiting      = 8
)

// guard limits the attempts for each name, and lets one password be hashed at a time.
type guard struct {
	hashing sync.Mutex
	waiting atomic.Int32

	mu       sync.Mutex
	failures map[string]failures
}

type failures struct {
	count int
	last  time.Time
}

// turn waits until the caller may hash a password.
func (g *guard) turn() (done func(), _ error) {
	if g.waiting.Add(1) > maxWaiting {
		g.waiting.Add(-1)
		return nil, fault.New(fault.Busy, "too many logins are being checked: try again in a moment")
	}
	g.hashing.Lock()
	return func() {
		g.hashing.Unlock()
		g.waiting.Add(-1)
	}, nil
}

// attempt counts an attempt as a failure, until forget is called. It returns fault.Exhausted if the name has to wait. The
// attempt is the last one if its failure starts the first wait.
func (g *guard) attempt(name string, exists bool, now time.Time) (isLast bool, _ error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.failures, func(_ string, f failures) bool { return now.Sub(f.last).Abs() > forgetFailures })
	f, known := g.failures[name]
	if f.count >= freeFailures {
		pause := min(maxPause, minPause<<min(f.count-freeFailures, 10))
		if left := pause - now.Sub(f.last).Abs(); left > 0 {
			return false, fault.New(fault.Exhausted, "there were too many wrong logins with this name: wait %s, or use a login link",
				plural.Count(int((left+time.Minute-1)/time.Minute), "minute"))
		}
	}
	if g.failures == nil {
		g.failures = map[string]failures{}
	}
	if known || exists || len(g.failures) < maxUnknownNames {
		g.failures[name] = failures{f.count + 1, now}
	}
	return f.count+1 == freeFailures, nil
}

func (g *guard) forget(name string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.failures, name)
}

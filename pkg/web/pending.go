package web

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	detailsWait = 5 * time.Second // how long a page waits for its details
	// abandonAfter ends a read, or discards its result, when no page has asked for it for this long.
	abandonAfter = 2 * detailsWait
)

// pendingReads has the reads that have outlasted their request, so that a reload continues to wait for the same one.
type pendingReads struct {
	mu    sync.Mutex
	reads map[readKey]*pendingRead
}

type readKey struct{ session, query string }

type pendingRead struct {
	done    chan struct{}
	details model.Details
	err     error
	cancel  context.CancelFunc
	abandon *time.Timer
}

// await returns nil if the read has not finished in time.
func (p *pendingReads) await(ctx context.Context, from model.Reader, session string, q model.Query) *pendingRead {
	text, _ := json.Marshal(q) //nolint:errchkjson // it has only strings, numbers and zero times
	key := readKey{session, string(text)}
	r := p.start(ctx, from, key, q)
	select {
	case <-r.done:
		if p.end(func(_ readKey, other *pendingRead) bool { return other == r }) || r.err == nil { // or else it was cancelled
			return r
		}
	case <-ctx.Done(): // the user has left the page
		p.end(func(_ readKey, other *pendingRead) bool { return other == r })
	case <-time.After(detailsWait):
	}
	return nil
}

func (p *pendingReads) start(ctx context.Context, from model.Reader, key readKey, q model.Query) *pendingRead {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.reads[key]; r != nil {
		r.abandon.Reset(abandonAfter)
		return r
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	r := &pendingRead{done: make(chan struct{}), cancel: cancel}
	r.abandon = time.AfterFunc(abandonAfter, func() { p.end(func(_ readKey, other *pendingRead) bool { return other == r }) })
	go func() {
		defer close(r.done)
		r.details, r.err = from.Read(ctx, q)
	}()
	if p.reads == nil {
		p.reads = map[readKey]*pendingRead{}
	}
	p.reads[key] = r
	return r
}

// forget ends a session's reads, because its action may have outdated them.
func (p *pendingReads) forget(session string) {
	p.end(func(key readKey, _ *pendingRead) bool { return key.session == session })
}

func (p *pendingReads) end(matches func(readKey, *pendingRead) bool) (found bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for key, r := range p.reads {
		if matches(key, r) {
			r.cancel()
			r.abandon.Stop()
			delete(p.reads, key)
			found = true
		}
	}
	return found
}

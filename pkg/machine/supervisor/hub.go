package supervisor

import (
	"context"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// hub stores the events of the current operation. Each subscriber gets all of them in order, even if it subscribes late.
type hub struct {
	mu      sync.Mutex
	events  []supervisorapi.Event
	changed chan struct{}
}

func newHub() *hub { return &hub{changed: make(chan struct{})} }

func (h *hub) publish(e supervisorapi.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
	close(h.changed)
	h.changed = make(chan struct{})
}

// follow calls fn for every event until fn returns an error, the operation ends or ctx is done.
func (h *hub) follow(ctx context.Context, fn func(supervisorapi.Event) error) error {
	for next := 0; ; {
		h.mu.Lock()
		events, changed := h.events[next:], h.changed
		h.mu.Unlock()
		for _, e := range events {
			next++
			if err := fn(e); err != nil {
				return err
			}
			if e.State == supervisorapi.EventReady || e.State == supervisorapi.EventFail {
				return nil
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

package installation

import (
	"context"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// Hub stores the events of the current operation. Each subscriber gets all of them in order, even if it subscribes late.
type Hub struct {
	mu      sync.Mutex
	events  []supervisorapi.Event
	changed chan struct{}
}

// NewHub returns a Hub without events.
func NewHub() *Hub { return &Hub{changed: make(chan struct{})} }

// Publish adds an event.
func (h *Hub) Publish(e supervisorapi.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, e)
	close(h.changed)
	h.changed = make(chan struct{})
}

// Follow calls fn for every event until fn returns an error, the operation ends or ctx is done.
func (h *Hub) Follow(ctx context.Context, fn func(supervisorapi.Event) error) error {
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

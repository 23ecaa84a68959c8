package web

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	liveInterval = 2 * time.Second // the interval between overviews while a browser is connected
	// idleInterval applies while no browser is connected. The backend records events only when it is asked for an overview.
	idleInterval = time.Minute
	maxPageAge   = 5 * time.Second // an older overview is replaced before a page is rendered
	fetchTimeout = 8 * time.Second
)

// state holds an immutable overview.
type state struct {
	*model.Overview
	// Asked holds the time at which the overview was requested. Received holds the time of the backend's last response, or zero.
	Asked, Received time.Time
	// Lost explains why the backend did not respond. The overview then has the last known objects, but no health.
	Lost string
}

// feed shares one overview among all browsers.
type feed struct {
	backend  model.Backend
	now      func() time.Time
	fetching chan struct{} // a lock that can be awaited with a context
	latest   atomic.Pointer[state]
}

func newFeed(backend model.Backend, now func() time.Time) *feed {
	f := &feed{backend: backend, now: now, fetching: make(chan struct{}, 1)}
	f.latest.Store(lost(&state{Overview: &model.Overview{Command: "holdfast"}}, "the state has not been read yet", time.Time{}))
	return f
}

func (f *feed) run(ctx context.Context) {
	ticker := time.NewTicker(idleInterval)
	defer ticker.Stop()
	for ctx.Err() == nil {
		if last := f.within(ctx, idleInterval/2); slices.ContainsFunc(last.Sources, func(s model.Source) bool { return !s.Current() }) {
			select { // wait until a slow source has responded, so that its events are recorded
			case <-ctx.Done():
			case <-time.After(fetchTimeout):
				f.within(ctx, liveInterval)
			}
		}
		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// within returns a state that is no older than the given age, measured from when it was requested.
func (f *feed) within(ctx context.Context, age time.Duration) *state {
	earliest := f.now().Add(-age)
	if last := f.latest.Load(); last.Asked.After(earliest) {
		return last
	}
	select {
	case f.fetching <- struct{}{}:
		defer func() { <-f.fetching }()
	case <-ctx.Done():
		return f.latest.Load()
	}
	last, asked := f.latest.Load(), f.now()
	if last.Asked.After(earliest) {
		return last
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout) // other browsers need the result too
	defer cancel()
	o, err := f.backend.Overview(ctx)
	next := &state{Overview: &o, Asked: asked, Received: f.now()}
	if err != nil {
		next = lost(last, err.Error(), f.now())
	}
	f.latest.Store(next)
	return next
}

// lost returns the last state with every source marked as outdated.
func lost(last *state, why string, asked time.Time) *state {
	o := *last.Overview
	o.Health, o.Verdict, o.Checks = health.Unknown, health.Summarize(health.Unwatched(), ""), nil
	o.Sources, o.Nodes = slices.Clone(o.Sources), slices.Clone(o.Nodes)
	for i := range o.Sources {
		o.Sources[i].Error = why
	}
	for i, n := range o.Nodes {
		if n.SilentSince.IsZero() {
			o.Nodes[i].SilentSince = last.Received
		}
	}
	return &state{Overview: &o, Asked: asked, Received: last.Received, Lost: why}
}

package controller

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/clustermap"
	"github.com/holdfast-storage/holdfast/csi/record"
)

const (
	// cursorLifetime is how long a cursor waits for the request for its next page.
	cursorLifetime = time.Minute
	maxCursors     = 16
)

// cursor caches the record keys, images and subvolumes between the pages of a listing, so that they are listed only once.
// Records are never cached. A token also works without its cursor, for example on another controller.
type cursor struct {
	keys    []string // the remaining keys, sorted
	places  record.Places[record.Location]
	started time.Time
	used    time.Time
}

func newCursor(ctx context.Context, store *record.Store, from string, now time.Time) (*cursor, error) {
	keys, err := store.Keys(ctx)
	start, _ := slices.BinarySearch(keys, from)
	return &cursor{keys: keys[start:], places: record.Places[record.Location]{}, started: now}, err
}

// present is like Backend.Present, but uses the cursor's listings. The listings may be older than a volume, so a volume that they lack
// is checked again.
func (c *cursor) present(ctx context.Context, backend Backend, site clustermap.Site, records []*record.Record) []error {
	reused := len(c.places) > 0
	existing := backend.PresentIn(ctx, site, records, c.places)
	if reused && slices.ContainsFunc(existing, func(err error) bool { return err != nil }) {
		clear(c.places)
		existing = backend.PresentIn(ctx, site, records, c.places)
	}
	return existing
}

// cursors holds the cursors of unfinished listings, by the token of their next page.
type cursors struct {
	mu      sync.Mutex
	waiting map[string]*cursor
}

// take removes a cursor and returns it, or nil.
func (all *cursors) take(token string, now time.Time) *cursor {
	all.mu.Lock()
	defer all.mu.Unlock()
	maps.DeleteFunc(all.waiting, func(_ string, c *cursor) bool { return now.Sub(c.used) > cursorLifetime })
	c := all.waiting[token]
	delete(all.waiting, token)
	return c
}

// put stores a cursor. If two listings reach the same token, the newer one's cursor is kept, because its more recent lists serve both.
func (all *cursors) put(token string, c *cursor, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()
	other, taken := all.waiting[token]
	if taken && other.started.After(c.started) || !taken && len(all.waiting) >= maxCursors {
		return
	}
	if all.waiting == nil {
		all.waiting = map[string]*cursor{}
	}
	c.used, all.waiting[token] = now, c
}

package web

import (
	"encoding/json"
	"fmt"
	"html/template"
	"net/http"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

const (
	streamsPerSession = 4
	maxCachedRegions  = 64
)

// streamCounter limits the live streams of each session.
type streamCounter struct {
	mu   sync.Mutex
	open map[string]int
}

// add changes a session's count, unless that would exceed the limit.
func (c *streamCounter) add(session string, n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open[session]+n > streamsPerSession {
		return false
	}
	if c.open == nil {
		c.open = map[string]int{}
	}
	if c.open[session] += n; c.open[session] == 0 {
		delete(c.open, session)
	}
	return true
}

// regionCache keeps the live regions of one state, so that a region is rendered once however many browsers show it.
type regionCache struct {
	mu      sync.Mutex
	state   *state
	regions map[regionKey]template.HTML
}

type regionKey struct {
	page, query, language  string
	role                   Role
	fullAccess, hasAccount bool
}

func (c *regionCache) get(v *view) (template.HTML, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state != v.state || len(c.regions) >= maxCachedRegions {
		c.state, c.regions = v.state, map[regionKey]template.HTML{}
	}
	key := regionKey{v.Page, v.Query.Encode(), v.Language(), v.Session.Role, v.HasFullAccess(), v.Session.Stamp != ""}
	if html, cached := c.regions[key]; cached {
		return html, nil
	}
	shown := *v
	if v.Session.Role != Admin {
		shown.state = &state{Overview: v.ForViewers(), Asked: v.Asked, Received: v.Received, Lost: v.Lost}
	}
	html, err := shown.execute("region")
	if err == nil {
		c.regions[key] = html
	}
	return html, err
}

// live streams the live region of a page. It sends a "region" event whenever the region changes, and otherwise a "tick" event. If the ticks
// stop, the page's script knows that the connection is dead.
func (s *Server) live(w http.ResponseWriter, r *http.Request) {
	session, ok := s.session(r)
	page := r.URL.Query().Get("page")
	switch _, exists := pages()[page]; {
	case !ok:
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, "event: logout\ndata:\n\n") // EventSource cannot read a status code
		return
	case !exists:
		http.NotFound(w, r)
		return
	case !s.streams.add(session.ID, 1):
		http.Error(w, "This session already has four auto-updating pages open. Close one of them.", http.StatusTooManyRequests)
		return
	}
	defer s.streams.add(session.ID, -1)
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no")
	v := s.newView(r, page, session)
	v.Query.Del("page")
	control, ticker := http.NewResponseController(w), time.NewTicker(liveInterval)
	defer ticker.Stop()
	for sent := template.HTML(""); ; {
		v.state = s.feed.within(r.Context(), liveInterval-liveInterval/10)
		html, err := s.regions.get(v)
		if err != nil {
			s.Log.Error("cannot render a page", logging.KeyError, err)
			return
		}
		event, data := "tick", []byte("0")
		if _, ok := s.session(r); !ok {
			event = "logout"
		} else if html != sent {
			event, sent = "region", html
			data, _ = json.Marshal(html) // a string always encodes
		}
		_ = control.SetWriteDeadline(time.Now().Add(requestTimeout)) // a test's recorder does not support deadlines
		if _, err := fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event, data); err != nil || control.Flush() != nil || event == "logout" {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-ticker.C:
		}
	}
}

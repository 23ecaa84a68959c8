package backend

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

const (
	historyVersion = 1
	maxEvents      = 300
	maxEventText   = 250 // in bytes
	day            = 24 * time.Hour
	usageDays      = 30      // the forecast uses this many daily samples
	minUsageSpan   = 3 * day // a shorter series gives no forecast
	maxForecast    = 1000    // in days
	storeRetry     = 30 * time.Second
	storeTimeout   = 5 * time.Second
)

// stored is the form in which the history is saved.
type stored struct {
	Version  int                      `json:"version"`
	Events   []model.Event            `json:"events"`  // the oldest first
	Failing  map[string]string        `json:"failing"` // the message of each health code that is raised
	Usage    []sample                 `json:"usage"`
	Labels   map[string]string        `json:"labels"` // keyed by the result of labelKey
	Browsers []model.Browser          `json:"browsers,omitempty"`
	Logouts  model.Logouts            `json:"logouts,omitzero"`
	Graphs   map[string][]model.Point `json:"graphs,omitempty"` // by period
	Jobs     []job                    `json:"jobs,omitempty"`
}

type sample struct {
	At     time.Time     `json:"at"`
	Stored storage.Bytes `json:"stored_bytes"`
}

// history holds the data that no other component stores: changes of health, users' actions, daily usage, the names of disks,
// remembered browsers, logouts, jobs, and the graphs.
type history struct {
	load func(context.Context) ([]byte, error)
	save func(context.Context, []byte) error
	log  *slog.Logger
	// initial holds the events that are added when the history has been loaded.
	initial []model.Event

	start func(func(context.Context)) // runs a function in the background

	mu      sync.Mutex
	data    *stored // nil until loaded
	unsaved bool
	saving  bool      // a save runs in the background
	retry   time.Time // the earliest time for the next load or background save
	loadErr error

	saveMu sync.Mutex // orders the saves
}

func labelKey(node string, disk storage.DiskID) string { return node + "/" + string(disk) }

// update calls a function that reports whether it changed the history. Changes are saved in the background, so that a hanging store does
// not delay overviews. A history that cannot be read is never overwritten.
func (h *history) update(ctx context.Context, change func(*stored) bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.data == nil && !time.Now().Before(h.retry) {
		if h.data, h.loadErr = h.read(ctx); h.loadErr != nil {
			h.retry = time.Now().Add(storeRetry)
			h.warn(h.loadErr)
		}
	}
	if h.data == nil {
		return h.loadErr
	}
	for _, e := range h.initial {
		if !slices.ContainsFunc(h.data.Events, func(has model.Event) bool { return has.At.Equal(e.At) && has.Text == e.Text }) {
			h.data.Events, h.unsaved = append(h.data.Events, e), true
		}
	}
	h.initial, h.unsaved = nil, change(h.data) || h.unsaved
	h.data.Events = h.data.Events[max(0, len(h.data.Events)-maxEvents):]
	if h.unsaved && !h.saving && !time.Now().Before(h.retry) {
		h.saving = true
		h.start(func(ctx context.Context) {
			h.warn(h.flush(context.WithoutCancel(ctx)))
			h.mu.Lock()
			defer h.mu.Unlock()
			h.saving = false
		})
	}
	return nil
}

func (h *history) read(ctx context.Context) (*stored, error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	text, err := h.load(ctx)
	if err != nil {
		return nil, err
	}
	data := &stored{Version: historyVersion}
	if len(text) > 0 && (json.Unmarshal(text, data) != nil || data.Version != historyVersion) {
		return nil, fault.New(fault.Invalid, "the web page's history is damaged or was written by a newer version: delete it to start a new one")
	}
	return data, nil
}

// flush saves the history if it has changed.
func (h *history) flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	h.saveMu.Lock()
	defer h.saveMu.Unlock()
	h.mu.Lock()
	text, err := json.Marshal(h.data)
	unsaved := h.unsaved
	h.unsaved = false
	h.mu.Unlock()
	if err == nil && unsaved {
		err = h.save(ctx, text)
	}
	if err != nil {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.unsaved, h.retry = true, time.Now().Add(storeRetry)
	}
	return err
}

// record returns when the event is stored, or when that has failed.
func (h *history) record(ctx context.Context, e model.Event) {
	_ = h.update(ctx, func(s *stored) bool { // update logs its errors
		s.Events = append(s.Events, e)
		return true
	})
	h.warn(h.flush(ctx))
}

func (h *history) warn(err error) {
	if err != nil {
		h.log.Warn("cannot read or store the web page's history", logging.KeyError, err)
	}
}

func (h *history) label(ctx context.Context, key, name string) error {
	err := h.update(ctx, func(s *stored) bool {
		if s.Labels == nil {
			s.Labels = map[string]string{}
		}
		s.Labels[key] = name
		if name == "" {
			delete(s.Labels, key)
		}
		return true
	})
	if err != nil {
		return err
	}
	return h.flush(ctx)
}

// apply records the overview's changes, and adds events, forecast and labels to it.
func (h *history) apply(ctx context.Context, o *model.Overview, others []model.Event, seen Cluster, now time.Time) {
	o.Events = slices.Clone(others)
	_ = h.update(ctx, func(s *stored) bool { // update logs its errors
		checks, usage := !seen.InTransition && s.recordChecks(o, seen.Snapshot.Unresolved(), now), s.recordUsage(o, now)
		o.Events, o.FullInDays, o.Browsers = append(o.Events, s.Events...), s.forecast(o, now), s.currentBrowsers(now)
		o.Logouts = s.Logouts
		for _, n := range o.Nodes {
			for i, d := range n.Disks {
				n.Disks[i].Label = s.Labels[labelKey(n.Name, d.ID)]
			}
		}
		return checks || usage
	})
	slices.SortStableFunc(o.Events, func(a, b model.Event) int { return b.At.Compare(a.At) })
	o.Events = o.Events[:min(len(o.Events), maxEvents)]
}

// recordChecks adds an event for each health code that appeared or cleared. A code clears only while all sources of checks are current,
// and without an event if the fault may have turned into another one.
func (s *stored) recordChecks(o *model.Overview, unresolved []codes.Code, now time.Time) bool {
	count, failing := len(s.Events), map[string]string{}
	for _, c := range o.Checks {
		if _, seen := failing[c.Code]; seen || c.Severity == health.Info {
			continue
		}
		failing[c.Code] = c.Message
		if _, known := s.Failing[c.Code]; !known {
			s.Events = append(s.Events, model.Event{At: now, Kind: model.EventRaised, Code: c.Code, Text: c.Message})
		}
	}
	isRaised := func(code codes.Code) bool {
		return slices.Contains(unresolved, code) || slices.ContainsFunc(o.Checks, func(c health.Check) bool { return c.Code == string(code) })
	}
	complete := o.Source(model.FromCeph).Current() && o.KnowsAllDisks()
	for _, code := range slices.Sorted(maps.Keys(s.Failing)) {
		switch _, still := failing[code]; {
		case still:
		case !complete || slices.Contains(unresolved, codes.Code(code)):
			failing[code] = s.Failing[code]
		case !slices.ContainsFunc(codes.Code(code).Successors(), isRaised):
			s.Events = append(s.Events, model.Event{At: now, Kind: model.EventCleared, Code: code, Text: s.Failing[code]})
		}
	}
	changed := len(s.Events) > count || len(failing) != len(s.Failing)
	s.Failing = failing
	return changed
}

func (s *stored) recordUsage(o *model.Overview, now time.Time) bool {
	s.Usage = slices.DeleteFunc(s.Usage, func(u sample) bool { return u.At.After(now) || now.Sub(u.At) > usageDays*day })
	if !o.Source(model.FromCeph).Current() || o.Raw == 0 || len(s.Usage) > 0 && now.Sub(s.Usage[len(s.Usage)-1].At) < day {
		return false
	}
	s.Usage = append(s.Usage, sample{now, o.Space().Stored})
	return true
}

// forecast returns the number of days until the cluster is full at the average growth since the oldest sample, or 0.
func (s *stored) forecast(o *model.Overview, now time.Time) int {
	space := o.Space()
	if len(s.Usage) == 0 || now.Sub(s.Usage[0].At) < minUsageSpan || space.Stored <= s.Usage[0].Stored {
		return 0
	}
	perDay := float64(space.Stored-s.Usage[0].Stored) / (float64(now.Sub(s.Usage[0].At)) / float64(day))
	if days := float64(space.Available) / perDay; days < maxForecast {
		return max(1, int(days))
	}
	return 0
}

package notify

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members

// Store holds a cluster's targets, and the state of their deliveries. It must be safe for concurrent use.
type Store interface {
	// Targets returns all targets. A single unusable target is returned with its Err field set.
	Targets(ctx context.Context) ([]Target, error)
	// Load returns the data of the last Save, or nil. It returns fault.Unavailable if a later call may succeed.
	Load(ctx context.Context) ([]byte, error)
	// Save replaces the data atomically.
	Save(ctx context.Context, data []byte) error
}

// Config holds the dependencies of a Notifier.
type Config struct {
	Site  Site
	Store Store
	// Observe reads the sources. It is only called while there are targets.
	Observe func(context.Context) []Source
	// Changed, unless nil, is called when the result of Statuses has changed.
	Changed func()
	Log     *slog.Logger
}

// Notifier observes one cluster and delivers its messages.
type Notifier struct {
	Config

	wake chan struct{}
	send func(context.Context, Target, Message) error

	saveMu sync.Mutex // serializes saves; taken before mu
	saved  []byte

	mu      sync.Mutex
	targets []Target
	records map[string]*record // keyed by target; nil until loaded
	pending []Message          // messages for all targets, until the targets have been read
}

// record is the stored state of one target.
type record struct {
	tracker
	outbox
	heartbeat
}

type storedState struct {
	Targets map[string]*record `json:"targets"`
}

const (
	maxInterval  = 30 * time.Second
	storeTimeout = 10 * time.Second
	// stopGrace is how long a delivery may continue after the Notifier was stopped. An interrupted delivery might be repeated.
	stopGrace = 3 * time.Second
	// ownSource names the source that reports the checks for failing targets.
	ownSource = "notifications"
)

// New returns a Notifier. Run starts it.
func New(c Config) *Notifier { return &Notifier{Config: c, wake: make(chan struct{}, 1), send: send} }

// Run observes and delivers until ctx is done.
func (n *Notifier) Run(ctx context.Context) {
	var shown []Status
	for ctx.Err() == nil {
		wait := n.step(ctx)
		if list, _ := n.Statuses(); n.Changed != nil && !slices.Equal(list, shown) {
			shown = list
			n.Changed()
		}
		select {
		case <-ctx.Done():
		case <-n.wake:
		case <-time.After(wait):
		}
	}
}

// Wake makes Run read the targets again without waiting for the next observation.
func (n *Notifier) Wake() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// step observes and delivers once, and returns the time until the next step.
func (n *Notifier) step(ctx context.Context) time.Duration {
	if err := n.Reload(ctx); err != nil && ctx.Err() == nil {
		n.Log.Warn("cannot read the notification targets; will retry", logging.KeyError, err)
	}
	n.mu.Lock()
	targets := n.targets
	if len(targets) == 0 && n.records != nil {
		n.pending = nil
	}
	n.mu.Unlock()
	if len(targets) > 0 {
		if sources := n.Observe(ctx); ctx.Err() == nil { // a shutdown makes healthy sources fail
			n.decide(sources)
		}
	}
	n.save(ctx)
	var senders sync.WaitGroup
	wait := maxInterval
	for _, t := range targets {
		senders.Go(func() { n.deliver(ctx, t) })
		wait = min(wait, max(t.delay()/2, time.Second))
	}
	senders.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range n.targets {
		switch r := n.records[t.Name]; {
		case t.Type == Heartbeat:
			wait = min(wait, max(r.untilBeat(t.delay()), time.Second))
		case len(r.Queue) > 0:
			wait = min(wait, max(time.Until(r.retryAt), time.Second))
		}
	}
	return wait
}

// Reload reads the targets, and on the first call the stored state. After an error the previous targets remain in use.
func (n *Notifier) Reload(ctx context.Context) error {
	n.saveMu.Lock()
	defer n.saveMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	targets, err := n.Store.Targets(ctx)
	if err != nil {
		return err
	}
	var records map[string]*record
	if _, loaded := n.Statuses(); !loaded {
		if records, err = n.load(ctx); err != nil {
			return err
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.records == nil {
		n.records = records
	}
	for i, t := range targets {
		if t.Err == nil {
			targets[i].Err = t.Validate()
		}
		if n.records[t.Name] == nil {
			n.records[t.Name] = &record{tracker: tracker{Added: time.Now().UTC()}}
		}
		r := n.records[t.Name]
		if t.Type == Heartbeat { // the target may have had another type
			r.tracker, r.Queue = tracker{Added: r.Added}, nil
		}
		if old, known := find(n.targets, t.Name); !reflect.DeepEqual(old, targets[i]) { // the user may have fixed the target
			r.retryNow()
			r.heartbeat = (heartbeat{})
			if old.Err != nil || known && r.Lost {
				r.Error, r.Lost = "", false
			}
		}
	}
	maps.DeleteFunc(n.records, func(name string, _ *record) bool { _, found := find(targets, name); return !found })
	n.targets = targets
	return nil
}

func find(targets []Target, name string) (Target, bool) {
	if i := slices.IndexFunc(targets, func(t Target) bool { return t.Name == name }); i >= 0 {
		return targets[i], true
	}
	return Target{}, false
}

// load reads the stored state. If that state is damaged, load starts with an empty one, because a repeated message is better than none.
func (n *Notifier) load(ctx context.Context) (map[string]*record, error) {
	data, err := n.Store.Load(ctx)
	if errors.Is(err, fault.Unavailable) {
		return nil, err
	}
	records, damaged := decodeState(data)
	if err = errors.Join(err, damaged); err != nil {
		n.Log.Warn("cannot read which notifications were already sent; current problems will be reported again", logging.KeyError, err)
	}
	n.saved = data
	return records, nil
}

// decodeState decodes the stored state. On an error it returns an empty map, never nil.
func decodeState(data []byte) (map[string]*record, error) {
	var state storedState
	if len(data) == 0 {
		return map[string]*record{}, nil
	}
	if err := json.Unmarshal(data, &state); err != nil || state.Targets == nil {
		return map[string]*record{}, err
	}
	maps.DeleteFunc(state.Targets, func(_ string, r *record) bool { return r == nil })
	for _, r := range state.Targets {
		maps.DeleteFunc(r.Problems, func(_ string, p *problem) bool { return p == nil })
	}
	return state.Targets, nil
}

// save stores the state if it has changed. Messages are sent even if that fails, because a full disk must also be reported.
func (n *Notifier) save(ctx context.Context) {
	n.saveMu.Lock()
	defer n.saveMu.Unlock()
	n.mu.Lock()
	data, err := document.Rewrite(n.saved, storedState{n.records})
	unused := n.records == nil || len(n.records) == 0 && n.saved == nil
	n.mu.Unlock()
	if unused || bytes.Equal(data, n.saved) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), storeTimeout)
	defer cancel()
	if err == nil {
		err = n.Store.Save(ctx, data)
	}
	if err != nil {
		n.Log.Warn("cannot save which notifications were sent; will retry", logging.KeyError, err)
		return
	}
	n.saved = data
}

// decide queues the messages of an observation. A target is notified of other failing targets, but not about itself.
func (n *Notifier) decide(sources []Source) {
	isOwn := func(c health.Check) bool { return c.Code == string(codes.NotifyFailing) }
	for i, s := range sources {
		sources[i].Checks = slices.DeleteFunc(slices.Clone(s.Checks), isOwn)
	}
	all, _ := n.Statuses()
	n.mu.Lock()
	defer n.mu.Unlock()
	now := time.Now()
	for _, t := range n.targets {
		if t.Type == Heartbeat {
			continue
		}
		for _, m := range n.pending {
			n.records[t.Name].add(n.records[t.Name].stamp(m, now, n.Site))
		}
		others := slices.DeleteFunc(slices.Clone(all), func(s Status) bool { return s.Name == t.Name })
		own, r := Source{Name: ownSource, Checks: Checks(others, n.Site)}, n.records[t.Name]
		for _, m := range r.observe(now, t.delay(), n.Site, append(slices.Clip(sources), own)) {
			r.add(r.stamp(m, now, n.Site))
		}
	}
	n.pending = nil
}

// ReportGap makes the Notifier report to its current targets that it could not send messages for a while. Call it before Run.
func (n *Notifier) ReportGap(title, details string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pending = append(n.pending, Message{
		Event: Gap, Source: ClusterSource, Code: string(codes.SupervisorDown), Severity: health.Warn, Title: title,
		Details: []string{details}, Next: "run `" + n.Site.Command("status") + "`; problems that still exist follow in further messages",
	})
}

// Statuses describes the targets. The loaded result is false until the targets have been read once.
func (n *Notifier) Statuses() (list []Status, loaded bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, t := range n.targets {
		list = append(list, n.records[t.Name].status(t))
	}
	return list, n.records != nil
}

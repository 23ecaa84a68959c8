package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// Source is the current report of one part of a cluster. An observation omits the sources that cannot be read.
type Source struct {
	Name   string
	Checks []health.Check
	// Partial means that the checks may be incomplete, so the absence of a check does not clear it. Unread lists individual codes for
	// which the same applies.
	Partial bool
	Unread  []codes.Code
	// FailedOSDs describes the OSDs that are down, by their names. Their checks are reported as one problem.
	FailedOSDs map[string]string
	// SilentNode names the source's node if its agent has stopped reporting.
	SilentNode string
	// Plans lists all plans of the source, including finished ones.
	Plans []Plan
}

// ClusterSource is the name of the source with the checks of the supervisor or the operator.
const ClusterSource = "cluster"

// canClear reports whether the absence of a code from the source is evidence that the problem is gone.
func (s Source) canClear(code string) bool {
	hides := func(c health.Check) bool {
		return c.Severity == health.Unknown || c.Code == string(codes.DataUnknown) || c.Code == string(codes.MgrDown) ||
			c.Code == code && s.isEffectOfFailedOSD(c)
	}
	return !s.Partial && !slices.Contains(s.Unread, codes.Code(code)) && !slices.ContainsFunc(s.Checks, hides)
}

// hasSuccessorOf reports whether the source has a problem that the given one may have turned into.
func (s Source) hasSuccessorOf(code string) bool {
	return slices.ContainsFunc(s.Checks, func(c health.Check) bool {
		return slices.Contains(codes.Code(code).Successors(), codes.Code(c.Code))
	})
}

// Site holds the details of a cluster that appear in messages.
type Site struct {
	Name string
	// Command returns a command line of the CLI that addresses the cluster.
	Command func(words ...string) string
}

// tracker decides which messages one target gets. Its exported fields are stored. The timers are not, so they restart with the process.
type tracker struct {
	Added    time.Time              `json:"added"`
	Problems map[string]*problem    `json:"problems,omitempty"`
	Plans    map[string]*planRecord `json:"plans,omitempty"` // keyed by source

	observedAt time.Time
	timers     map[string]*timer    // has the same keys as Problems
	failedAt   map[string]time.Time // when each OSD was last down, if that was announced
}

// problem is the last announced state of one health code of one source.
type problem struct {
	Source string `json:"source"`
	Code   string `json:"code"`
	Name   string `json:"name"`
	level
	Since   time.Time `json:"since"`
	Cleared time.Time `json:"cleared,omitzero"`
	Returns int       `json:"returns,omitempty"` // how often the problem has reappeared within flapMemory
}

// timer measures how long a problem has differed from its announced level. An interval counts only if the observations at both of its ends
// agree.
type timer struct {
	problem             problem
	worse, better       time.Duration
	calm                time.Duration // the time since the problem was last worse than announced
	wasWorse, wasBetter bool
}

const (
	// maxGap caps the interval that is counted between two observations, because the machine may have been suspended or its clock set.
	maxGap = 2 * maxInterval
	// flapMemory is the period after a problem clears in which a recurrence counts as flapping.
	flapMemory = 24 * time.Hour
	// maxBurst is the maximum number of messages that one observation may cause.
	maxBurst = 10
)

// clearAfter returns how long a problem must be absent before it clears. The time grows with each recurrence, which silences a
// flapping check.
func clearAfter(delay time.Duration, returns int) time.Duration {
	factors := [...]time.Duration{2, 10, 60, 360}
	return min(delay*factors[min(max(returns, 0), len(factors)-1)], 6*time.Hour)
}

// observe returns the messages that an observation causes. A problem or a proposed plan causes a message only after it has existed for the
// given delay.
func (t *tracker) observe(now time.Time, delay time.Duration, site Site, sources []Source) (list []Message) {
	if t.timers == nil {
		t.timers = map[string]*timer{}
	}
	if t.Problems == nil {
		t.Problems = map[string]*problem{}
	}
	elapsed := min(max(now.Sub(t.observedAt), 0), maxGap)
	t.observedAt = now
	current := t.groupChecks(sources)
	for _, key := range slices.Sorted(maps.Keys(t.timers)) {
		clock := t.timers[key]
		i := slices.IndexFunc(sources, func(s Source) bool { return s.Name == clock.problem.Source })
		canClear := i >= 0 && sources[i].canClear(clock.problem.Code)
		m, due := t.advance(key, current[key], canClear, elapsed, delay)
		if due && (m.Event != Cleared || !sources[i].hasSuccessorOf(m.Code)) { // a superseded problem closes without a message
			list = append(list, m)
		}
	}
	for i, m := range list {
		if m.Event == Cleared {
			list[i].Next = t.nextAfterClearing(site)
		}
	}
	for _, s := range sources {
		list = append(list, t.observePlans(s, elapsed, delay, site)...)
	}
	maps.DeleteFunc(t.Problems, func(_ string, p *problem) bool { return p.Count == 0 && now.Sub(p.Cleared) > flapMemory })
	return summarize(list, site)
}

// groupChecks groups the checks by problem, and ensures that each current or open problem has a timer. It skips informational checks.
func (t *tracker) groupChecks(sources []Source) map[string][]health.Check {
	current := map[string][]health.Check{}
	add := func(source, code, name string, c health.Check) {
		key := source + "/" + name
		current[key] = append(current[key], c)
		if t.timers[key] == nil {
			t.timers[key] = &timer{problem: problem{Source: source, Code: code, Name: name}}
		}
	}
	for _, s := range sources {
		rest, failures := s.mergeOSDFailures(t.isOpen(s.Name, string(codes.OSDDown)))
		for _, c := range failures {
			add(s.Name, string(codes.OSDDown), string(codes.OSDDown), c)
		}
		t.recordFailedOSDs(s)
		for _, c := range rest {
			switch {
			case c.Severity == health.Info, t.isAftermath(c) && !t.isOpen(s.Name, c.Code):
			case c.Code == string(codes.CephOther):
				add(s.Name, c.Code, cmp.Or(c.Ceph, c.Code), c)
			default:
				add(s.Name, c.Code, c.Code, c)
			}
		}
	}
	for key, p := range t.Problems {
		if p.Count > 0 && t.timers[key] == nil {
			t.timers[key] = &timer{problem: *p}
		}
	}
	return current
}

// isOpen reports whether a problem has been announced, and has not cleared.
func (t *tracker) isOpen(source, name string) bool {
	p := t.Problems[source+"/"+name]
	return p != nil && p.Count > 0
}

// advance updates one problem, and returns its message if one is due.
func (t *tracker) advance(key string, checks []health.Check, canClear bool, elapsed, delay time.Duration) (Message, bool) {
	clock := t.timers[key]
	is := levelOf(clock.problem.Code, checks)
	p := cmp.Or(t.Problems[key], &clock.problem)
	worse := is.exceeds(p.level)
	if !worse && p.Count > 0 && len(p.Subjects) == 0 { // an older version has announced the problem
		p.level = p.including(is)
	}
	clock.count(worse, !worse && canClear && p.exceeds(is), elapsed)
	if clock.calm >= clearAfter(delay, 0) { // short episodes add up only if they follow each other closely
		clock.worse = 0
	}
	switch {
	case worse && clock.worse >= delay:
		event, added := Worsened, is.subjectsBeyond(p.level)
		if p.Count == 0 {
			event, p.Since = Appeared, t.observedAt.Add(-clock.worse)
		}
		if !p.Cleared.IsZero() {
			p.Returns++
		}
		p.level, p.Cleared = p.including(is), time.Time{}
		t.Problems[key], t.timers[key] = p, &timer{problem: *p}
		return p.announcement(event, checks, added), true
	case clock.better >= clearAfter(delay, p.Returns):
		absent := clock.better
		p.level, p.Cleared = level{}.including(is), t.observedAt // an improvement is recorded silently, so that the next failure is announced
		delete(t.timers, key)
		return p.clearance(absent), is.Count == 0
	case p.Count == 0 && clock.calm >= clearAfter(delay, 0):
		delete(t.timers, key)
	}
	return Message{}, false
}

func (c *timer) count(worse, better bool, elapsed time.Duration) {
	switch {
	case !worse:
		c.calm += elapsed
	case c.wasWorse:
		c.worse, c.calm = c.worse+elapsed, 0
	case c.worse > 0 || c.calm > 0: // a flapping check must be announced too, even if never seen twice in a row
		c.worse, c.calm = c.worse+min(elapsed, c.calm)/2, 0
	}
	if better && c.wasBetter {
		c.better += elapsed
	} else {
		c.better = 0
	}
	c.wasWorse, c.wasBetter = worse, better
}

func (p *problem) label() string {
	if strings.HasPrefix(p.Source, nodePrefix) {
		return p.Name + " on " + p.Source
	}
	return p.Name
}

// announcement takes the subjects that no earlier message has named.
func (p *problem) announcement(event Event, checks []health.Check, added []string) Message {
	m := Message{Event: event, Source: p.Source, Code: p.Code, Severity: p.Severity, Title: p.label() + ": " + checks[0].Message}
	if event == Worsened {
		m.Title = p.label() + " has become worse"
	}
	const maxNamed = 10
	if event == Worsened && len(added) > 0 {
		m.Title = p.label() + " now also affects " + plural.List(added, maxNamed)
	}
	if slices.ContainsFunc(checks, func(c health.Check) bool { return len(c.Subjects) > 1 }) { // its message may name only the first
		m.Details = append(m.Details, "Affected: "+plural.List(slices.Concat(added, p.subjectsBeyond(level{Subjects: added})), maxNamed))
	}
	var actions []string
	explainCommand := "holdfast explain " + shell.Quote(p.Code)
	for _, c := range checks {
		m.Details = append(m.Details, string(c.Severity)+": "+c.Message)
		if c.Action != "" && c.Action != explainCommand && !slices.Contains(actions, c.Action) {
			actions = append(actions, c.Action)
		}
	}
	text, _ := codes.Explain(codes.Code(p.Code))
	m.Next = cmp.Or(strings.Join(actions, "; "), text.Fix, explainCommand)
	if p.Returns > 0 {
		m.Details = append(m.Details,
			"This problem has returned. After each recurrence, Holdfast waits longer before it reports the problem as cleared.")
	}
	m.Details = append(m.Details, "More: "+explainCommand)
	return m
}

func (p *problem) clearance(absent time.Duration) Message {
	return Message{
		Event: Cleared, Source: p.Source, Code: p.Code, Title: p.label() + " has cleared",
		Details: []string{fmt.Sprintf("The problem appeared at %s, and has been absent for %s.", formatTime(p.Since), absent.Round(time.Second))},
	}
}

func (t *tracker) nextAfterClearing(site Site) string {
	var open []string
	for _, p := range t.Problems {
		if p.Count > 0 {
			open = append(open, p.label())
		}
	}
	if len(open) == 0 {
		return "none; `" + site.Command("status") + "` shows the current health"
	}
	slices.Sort(open)
	return "run `" + site.Command("status") + "`; not cleared yet: " + strings.Join(open, ", ")
}

// summarize keeps the most urgent messages, and replaces the rest with one.
func summarize(list []Message, site Site) []Message {
	if len(list) <= maxBurst {
		return list
	}
	slices.SortStableFunc(list, func(a, b Message) int { return b.urgency() - a.urgency() })
	rest := list[maxBurst-1:]
	m := Message{Event: Summary, Title: plural.Count(len(rest), "more change"), Next: "run `" + site.Command("status") + "`"}
	for _, one := range rest {
		m.Details = append(m.Details, one.Title)
	}
	return append(list[:maxBurst-1], m)
}

// urgency returns a message's priority on ntfy's scale, on which 3 is normal and 5 is the highest.
func (m Message) urgency() int {
	switch m.Severity {
	case health.Err, health.Unknown:
		return 5
	case health.Warn:
		return 4
	default:
		return 3
	}
}

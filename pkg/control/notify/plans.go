package notify

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
)

// Plan is the state of a plan, as far as messages need it.
type Plan struct {
	ID, Subject, What string
	Phase             plan.Phase
	// Ended holds the time at which an approved plan finished. It is zero for all other plans.
	Ended time.Time
	// Advice marks a proposal that is replaced whenever the cluster changes.
	Advice bool
	// Approval is the next step for a proposed plan, if that is not the CLI's command.
	Approval string
}

// planRecord tracks which plans of one source a target has been notified of.
type planRecord struct {
	// Plans that finished at or before Until need no message. Ended holds the finish times of the later plans that were already announced.
	Until   time.Time            `json:"until"`
	Ended   map[string]time.Time `json:"ended,omitempty"`
	Waiting map[string]bool      `json:"waiting,omitempty"`
	Advised map[string]time.Time `json:"advised,omitempty"` // keyed by subject

	waited map[string]time.Duration
}

// planMemory is how long a finished plan is remembered individually, and how long messages about further Advice proposals for the same
// subject are suppressed.
const planMemory = 24 * time.Hour

func (t *tracker) observePlans(s Source, elapsed, delay time.Duration, site Site) []Message {
	r := t.Plans[s.Name]
	if r == nil {
		if len(s.Plans) == 0 {
			return nil
		}
		if t.Plans == nil {
			t.Plans = map[string]*planRecord{}
		}
		r = &planRecord{Until: t.Added}
		t.Plans[s.Name] = r
	}
	return append(r.observeEnded(s, t.observedAt, site), r.observeWaiting(s, t.observedAt, elapsed, delay, site)...)
}

func (r *planRecord) observeEnded(s Source, now time.Time, site Site) (list []Message) {
	ended, until := map[string]time.Time{}, r.Until
	for _, p := range s.Plans {
		if !p.Ended.After(r.Until) {
			continue
		}
		if !r.Ended[p.ID].Equal(p.Ended) {
			list = append(list, p.endMessage(site))
		}
		ended[p.ID] = p.Ended
		if now.Sub(p.Ended) > planMemory && p.Ended.After(until) {
			until = p.Ended
		}
	}
	maps.DeleteFunc(ended, func(_ string, at time.Time) bool { return !at.After(until) })
	r.Ended, r.Until = ended, until
	return list
}

func (r *planRecord) observeWaiting(s Source, now time.Time, elapsed, delay time.Duration, site Site) (list []Message) {
	waiting, waited, advised := map[string]bool{}, map[string]time.Duration{}, map[string]time.Time{}
	maps.Copy(advised, r.Advised)
	maps.DeleteFunc(advised, func(_ string, at time.Time) bool { return now.Sub(at) > planMemory })
	for _, p := range s.Plans {
		if p.Phase != plan.Proposed {
			continue
		}
		before, seen := r.waited[p.ID]
		waited[p.ID] = 0
		if seen {
			waited[p.ID] = before + elapsed
		}
		switch {
		case r.Waiting[p.ID]:
			waiting[p.ID] = true
		case waited[p.ID] >= delay && (!p.Advice || advised[p.Subject].IsZero()):
			waiting[p.ID], list = true, append(list, p.waitMessage(site))
			if p.Advice {
				advised[p.Subject] = now
			}
		}
	}
	r.Waiting, r.waited, r.Advised = waiting, waited, advised
	return list
}

func (p Plan) waitMessage(site Site) Message {
	approval := fmt.Sprintf("review the plan with `%s`, then run `%s`",
		site.Command("plan", "show", p.ID), site.Command("plan", "approve", p.ID))
	return Message{
		Event: PlanWaits, Plan: p.ID, Title: "A plan waits for approval: " + p.What, Next: cmp.Or(p.Approval, approval),
		Details: []string{fmt.Sprintf("Plan %s of %s: %s", p.ID, p.Subject, p.What)},
	}
}

func (p Plan) endMessage(site Site) Message {
	m := Message{
		Event: PlanEnded, Plan: p.ID, Title: fmt.Sprintf("A plan was %s: %s", p.Phase, p.What),
		Details: []string{fmt.Sprintf("Plan %s of %s ended at %s.", p.ID, p.Subject, formatTime(p.Ended))},
		Next:    "none; `" + site.Command("plan", "show", p.ID) + "` shows the result",
	}
	if p.Phase != plan.Completed {
		m.Next = "`" + site.Command("plan", "show", p.ID) + "` shows which steps were completed; create a new plan for the remaining work"
	}
	return m
}

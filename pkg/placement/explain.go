package placement

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Explanation describes why something is placed where it is, how good that is, and what would improve it.
type Explanation struct {
	Subject   string     `json:"subject"`
	Facts     []Fact     `json:"facts"`
	Decisions []Decision `json:"decisions"`
	// Candidates lists, for a PG, the other OSDs and why each is not used.
	Candidates []Candidate `json:"candidates,omitempty"`
	// Usable and Bound refer to the group of OSDs that share data with the pool, host, OSD or PG being explained.
	Usable    float64 `json:"usable"`
	Bound     float64 `json:"bound"`
	Gap       float64 `json:"gap"`
	LimitedBy string  `json:"limited_by"`
	Lift      string  `json:"what_would_lift_it"`
}

// Fact is a named value.
type Fact struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Decision is the result of one placement check (a decider), with its reason.
type Decision struct {
	Decider  string `json:"decider"`
	Decision string `json:"decision"`
	Reason   string `json:"reason"`
}

// Candidate is an OSD that a shard could be on.
type Candidate struct {
	OSD     int32  `json:"osd"`
	Allowed bool   `json:"allowed"`
	Decider string `json:"decider,omitempty"` // the first decider that rejected it
	Reason  string `json:"reason,omitempty"`
}

func (e *Explanation) fact(name, format string, args ...any) {
	e.Facts = append(e.Facts, Fact{name, fmt.Sprintf(format, args...)})
}

func (e *Explanation) decide(decider, decision, format string, args ...any) {
	e.Decisions = append(e.Decisions, Decision{decider, decision, fmt.Sprintf(format, args...)})
}

// ExplainPool explains how well a pool's data can be spread.
func ExplainPool(c Cluster, id int64) (*Explanation, error) {
	w, err := newWorld(c)
	if err != nil {
		return nil, err
	}
	p := w.byPool[id]
	if p == nil {
		return nil, fault.New(fault.NotFound, "the map has no pool %d", id)
	}
	e := &Explanation{Subject: "pool " + p.Name}
	e.fact("rule", "%s", w.ruleText(p))
	e.fact("size", "%d, min_size %d, %d PGs", p.Size, p.MinSize, p.PGs)
	short, frozen, upmapped := 0, 0, 0
	for i := p.first; i < p.end; i++ {
		q := &w.pgs[i]
		if slices.Contains(w.places(q), none) {
			short++
		}
		if q.frozen {
			frozen++
		}
		if !slices.Equal(w.places(q), w.basePlaces(q)) {
			upmapped++
		}
	}
	if short > 0 {
		e.decide("crush", "short",
			"%d PGs have fewer OSDs than the pool's size: there are too few failure domains, or the CRUSH rule allows too few retries", short)
	} else {
		e.decide("crush", "complete", "every PG has as many OSDs as the pool's size")
	}
	e.decide("pg_upmap_items", "moves", "%d PGs are not where CRUSH places them", upmapped)
	if p.rule.pinReason != "" {
		e.decide("balance", "cannot move", "upmaps cannot be used, because the pool's CRUSH rule %s", p.rule.pinReason)
	} else if frozen > 0 {
		e.decide("balance", "cannot move",
			"%d PGs cannot be moved with upmaps: they violate the CRUSH rule, lack an OSD for an erasure-coded shard, or are about to be merged",
			frozen)
	}
	w.explainBalance(e, p)
	return e, nil
}

// explainBalance adds the balance of a pool's OSDs to the explanation.
func (w *world) explainBalance(e *Explanation, p *pool) {
	for _, g := range w.groups() {
		if slices.Contains(g.members, p) {
			g.explain(e)
		}
	}
}

// explain adds a group's usable space, bound and gap, and what would raise the bound.
func (g *group) explain(e *Explanation) {
	b := g.newBound()
	lowest := g.lowest(b)
	e.Usable = g.usableFraction()
	e.Bound = max(e.Usable, g.usableFractionAt(min(1, g.mean()/lowest)))
	e.Gap = max(0, e.Bound-e.Usable)
	tight := g.describeTightBucket(b, lowest, tightBucketInExplanation)
	switch {
	case tight != "":
		e.LimitedBy, e.Lift = tight,
			"growing the other CRUSH buckets of that type to the same capacity, or using a smaller pool size or failure domain"
	case e.Bound > 0.9999:
		e.LimitedBy, e.Lift = "only the current imbalance, which rebalancing removes", "no other change is needed"
	default:
		e.LimitedBy, e.Lift = "a placement group cannot be divided between OSDs",
			fmt.Sprintf("doubling the number of PGs (now %d for %d OSDs)", g.pgCount(), len(g.ids))
	}
}

func (g *group) pgCount() (n int) {
	for _, p := range g.members {
		n += p.end - p.first
	}
	return n
}

// ruleText describes a pool's rule.
func (w *world) ruleText(p *pool) string {
	var parts []string
	for _, b := range p.rule.blocks {
		text := "take " + w.name(int32(b.root))
		if bucket := w.Crush.Bucket(b.root); bucket != nil && bucket.Class != "" {
			text += " class " + bucket.Class
		}
		for _, l := range b.levels {
			text += fmt.Sprintf(", at most %d per %s", l.each, w.typeName(l.kind))
		}
		parts = append(parts, text)
	}
	name := "rule " + w.Crush.Rules[p.rule.id].Name
	if len(parts) == 0 {
		return name
	}
	return name + " (" + strings.Join(parts, "; ") + ")"
}

func (w *world) typeName(kind int) string {
	for _, t := range w.Crush.Types {
		if t.ID == kind {
			return t.Name
		}
	}
	return fmt.Sprintf("bucket of type %d", kind)
}

// path returns the names of a bucket and its ancestors.
func (w *world) path(b *crush.Bucket) string {
	names := []string{}
	for ; b != nil; b = w.Crush.Holder(b.ID) {
		names = append(names, b.Name)
	}
	slices.Reverse(names)
	return strings.Join(names, " > ")
}

func (w *world) list(osds []crush.ItemID) string {
	names := make([]string, len(osds))
	for i, o := range osds {
		names[i] = "nothing"
		if o != osdmap.None {
			names[i] = w.name(int32(o))
			if h := w.Crush.Holder(o); h != nil {
				names[i] += " (" + h.Name + ")"
			}
		}
	}
	return "[" + strings.Join(names, " ") + "]"
}

// amount formats a load.
func (w *world) amount(load int64) string {
	if w.countsShards {
		return fmt.Sprintf("%d shards", load)
	}
	return fmt.Sprintf("%.1f GiB", float64(load)/(1<<30))
}

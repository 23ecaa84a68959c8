package placement

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// ExplainPG explains where a PG is.
func ExplainPG(c Cluster, id osdmap.PG) (*Explanation, error) {
	w, err := newWorld(c)
	if err != nil {
		return nil, err
	}
	p := w.byPool[id.Pool]
	if p == nil || id.Seed >= p.PGs {
		return nil, fault.New(fault.NotFound, "the map has no placement group %s", id)
	}
	m, err := w.mapper.Map(id)
	if err != nil {
		return nil, err
	}
	e := &Explanation{Subject: "pg " + id.String()}
	e.fact("pool", "%s, size %d, %s", p.Name, p.Size, w.ruleText(p))
	if s, ok := c.PGs[id]; ok {
		e.fact("holds", "%d bytes in %d objects", s.Bytes, s.Objects)
	}
	e.fact("is on", "%s, primary %s", w.list(m.Acting), w.name(int32(m.ActingPrimary)))
	w.decideCRUSH(e, p, m)
	w.decideUpmap(e, id, m)
	w.decideUp(e, m)
	w.decidePrimary(e, m)
	if !slices.Equal(m.Acting, m.Up) || m.ActingPrimary != m.UpPrimary {
		e.decide("pg_temp", "instead", "%s serve the PG temporarily, until its data has been copied to %s", w.list(m.Acting), w.list(m.Up))
	}
	q := &w.pgs[p.first+int(id.Seed)]
	e.Candidates = w.candidates(q)
	w.explainBalance(e, p)
	return e, nil
}

func (w *world) decideCRUSH(e *Explanation, p *pool, m osdmap.Mapping) {
	missing := p.Size - len(m.Raw)
	for _, o := range m.Raw {
		if o == osdmap.None {
			missing++
		}
	}
	if missing > 0 {
		e.decide("crush", "short", "the CRUSH rule found %d of %d OSDs: %s", p.Size-missing, p.Size, w.list(m.Raw))
		return
	}
	e.decide("crush", "chose", "%s, using CRUSH rule %s", w.list(m.Raw), w.Crush.Rules[p.rule.id].Name)
}

func (w *world) decideUpmap(e *Explanation, id osdmap.PG, m osdmap.Mapping) {
	if full, ok := w.OSDs.Upmap[id]; ok {
		e.decide("pg_upmap", "overrides", "%s, regardless of CRUSH", w.list(full))
	}
	for _, pair := range w.OSDs.UpmapItems[id] {
		from, to := w.name(int32(pair.From)), w.name(int32(pair.To))
		switch {
		case !slices.Contains(m.Raw, pair.From):
			e.decide("pg_upmap_items", "ignored", "%s -> %s: CRUSH no longer chooses %s", from, to, from)
		case slices.Contains(m.Target, pair.To):
			e.decide("pg_upmap_items", "moves", "%s -> %s", from, to)
		default:
			e.decide("pg_upmap_items", "ignored", "%s -> %s: %s is out", from, to, to)
		}
	}
	if len(w.OSDs.UpmapItems[id]) == 0 && len(w.OSDs.Upmap[id]) == 0 {
		e.decide("pg_upmap_items", "nothing", "the PG has no upmap")
	}
}

func (w *world) decideUp(e *Explanation, m osdmap.Mapping) {
	for _, o := range m.Target {
		if o != osdmap.None && !slices.Contains(m.Up, o) {
			e.decide("up", "left out", "%s is down", w.name(int32(o)))
		}
	}
}

func (w *world) decidePrimary(e *Explanation, m osdmap.Mapping) {
	if m.UpPrimary == osdmap.NoPrimary {
		e.decide("primary", "none", "no OSD is up")
		return
	}
	for _, o := range m.Up {
		if o != osdmap.None && w.OSDs.OSDs[o].Affinity != osdmap.FullAffinity {
			e.decide("primary_affinity", "weighs", "%s has the primary affinity %.2f; the primary is %s",
				w.name(int32(o)), float64(w.OSDs.OSDs[o].Affinity)/osdmap.FullAffinity, w.name(int32(m.UpPrimary)))
			return
		}
	}
	e.decide("primary", "first", "%s, the first OSD that is up", w.name(int32(m.UpPrimary)))
}

// candidates reports, for each other OSD that has weight, whether a shard of the PG could move there, and if not, which decider rejects it.
func (w *world) candidates(p *pg) []Candidate {
	var all []Candidate
	for o := range w.osds {
		id := int32(o)
		if w.osds[o].weight == 0 || slices.Contains(w.places(p), id) {
			continue
		}
		all = append(all, w.candidate(p, id))
	}
	return all
}

func (w *world) candidate(p *pg, o int32) Candidate {
	rule := p.pool.rule
	if rule.pinReason != "" {
		return Candidate{o, false, "rule", "the rule " + rule.pinReason}
	}
	if !slices.ContainsFunc(rule.blocks, func(b block) bool { return b.in[o] }) {
		return Candidate{o, false, "rule", "is not in the CRUSH root or device class that the rule selects"}
	}
	if !w.osds[o].acceptsShards {
		return Candidate{o, false, "up", "is down"}
	}
	if p.frozen {
		return Candidate{
			o, false, "pg", "the monitors would cancel any upmap, because the PG violates the CRUSH rule, lacks an OSD for one of its " +
				"erasure-coded shards, or is about to be merged",
		}
	}
	for place := range w.places(p) {
		if rule.allows(w.places(p), place, o) {
			return Candidate{OSD: o, Allowed: true}
		}
	}
	return Candidate{o, false, "failure_domain", w.whyDomain(p, o)}
}

// whyDomain names the bucket that already holds the maximum number of the PG's shards. An OSD in such a bucket can only take a shard over
// from another OSD in the same bucket. The caller has already ruled that out.
func (w *world) whyDomain(p *pg, o int32) string {
	for _, b := range p.pool.rule.blocks {
		for _, l := range b.levels {
			if l.parent[o] == noParent {
				return "is not in a bucket of the rule's failure domain"
			}
			n := 0
			for _, other := range w.places(p) {
				if w.isOSD(other) && l.parent[other] == l.parent[o] {
					n++
				}
			}
			if n >= l.each {
				return fmt.Sprintf("%s already has %d of the PG's shards, the most that the CRUSH rule allows", w.name(l.parent[o]), n)
			}
		}
	}
	return "the PG already uses as many CRUSH buckets as the CRUSH rule allows"
}

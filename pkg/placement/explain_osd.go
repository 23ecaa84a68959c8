package placement

import (
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// ExplainOSD explains how full an OSD is.
func ExplainOSD(c Cluster, id crush.ItemID) (*Explanation, error) {
	w, err := newWorld(c)
	if err != nil {
		return nil, err
	}
	if id < 0 || int(id) >= len(w.OSDs.OSDs) || !w.OSDs.OSDs[id].Exists {
		return nil, fault.New(fault.NotFound, "the map has no osd.%d", id)
	}
	e := &Explanation{Subject: w.name(int32(id))}
	o, state := w.osds[id], w.OSDs.OSDs[id]
	if holder := c.Crush.Holder(id); holder != nil {
		e.fact("place", "%s", w.path(holder))
	}
	e.fact("weight", "%.3f (reweight %.3f)", o.weight, float64(state.Weight)/float64(crush.One))
	shards, primaries, came, left := w.countShards(int32(id))
	holds := w.amount(o.load)
	if !w.countsShards {
		holds += fmt.Sprintf(" in %d shards", shards)
	}
	e.fact("holds", "%s, primary of %d", holds, primaries)
	switch {
	case state.Weight == 0:
		e.decide("in", "no data", "it is out (reweight 0)")
	case !state.Up:
		e.decide("up", "no new data", "it is down")
	case o.weight == 0:
		e.decide("weight", "no data", "its CRUSH weight is 0, or it is in no CRUSH bucket")
	default:
		e.decide("weight", "takes data", "in proportion to its CRUSH weight, with some random variation")
	}
	e.decide("pg_upmap_items", "moves", "upmaps move %d PG shards to this OSD, and %d away from it", came, left)
	for _, g := range w.groups() {
		if g.in[id] && o.weight > 0 {
			g.decideFill(e, int32(id))
		}
	}
	w.explainWorstGroup(e, func(g *group) bool { return g.in[id] && o.weight > 0 })
	return e, nil
}

// decideFill compares an OSD's load with the mean and with the bound.
func (g *group) decideFill(e *Explanation, o int32) {
	fill := float64(g.osds[o].load) / g.osds[o].weight / g.mean()
	lowest := g.lowest(g.newBound())
	most := int64(lowest * g.osds[o].weight)
	switch {
	case fill == 0:
		e.decide("balance", "empty", "it stores no data")
	case g.osds[o].load > most:
		e.decide("balance",
			"too full", "the OSD is at %s of the mean usage; for the best balance, %s must move off it",
			percent(fill), g.amount(g.osds[o].load-most))
	default:
		e.decide("balance",
			"has room", "the OSD is at %s of the mean usage; with the best balance, it could store %s more",
			percent(fill), g.amount(most-g.osds[o].load))
	}
}

// countShards counts an OSD's shards and primaries, and the shards that upmaps moved in or out.
func (w *world) countShards(id int32) (shards, primaries, came, left int) {
	for i := range w.pgs {
		p := &w.pgs[i]
		here, crushed := slices.Contains(w.places(p), id), slices.Contains(w.basePlaces(p), id)
		if here {
			shards++
			if w.places(p)[0] == id {
				primaries++
			}
		}
		if here && !crushed {
			came++
		}
		if crushed && !here {
			left++
		}
	}
	return shards, primaries, came, left
}

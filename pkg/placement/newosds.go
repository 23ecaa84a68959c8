package placement

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// NewOSD is an OSD without a CRUSH weight, and the weight that it should get.
type NewOSD struct {
	ID     crush.ItemID `json:"id"`
	Host   string       `json:"host"`
	Weight crush.Weight `json:"weight"`
}

// Weightless lists the OSDs that are up, in and below a bucket, and whose CRUSH weight is 0. It leaves their Weight field 0.
func (c Cluster) Weightless() (list []NewOSD) {
	for _, b := range c.Crush.Buckets {
		if b == nil || b.Class != "" {
			continue
		}
		for i, id := range b.Items {
			if id >= 0 && int(id) < len(c.OSDs.OSDs) && b.Weights[i] == 0 && c.OSDs.OSDs[id].Up && c.OSDs.OSDs[id].Weight > 0 {
				list = append(list, NewOSD{ID: id, Host: b.Name})
			}
		}
	}
	slices.SortFunc(list, func(a, b NewOSD) int { return int(a.ID - b.ID) })
	return list
}

// WithWeights returns the cluster after the OSDs have received their weights.
func (c Cluster) WithWeights(osds []NewOSD) (Cluster, error) {
	if len(osds) == 0 {
		return c, nil
	}
	e := c.Edit("")
	for _, osd := range osds {
		if err := e.Weigh(osd.ID, osd.Weight); err != nil {
			return Cluster{}, err
		}
	}
	return e.Cluster()
}

// RaisesWith is like Raises, but assumes that the OSDs receive their weights in the same change. See RaiseInto.
func (c Cluster) RaisesWith(osds []NewOSD) (list []Raise, err error) {
	if len(osds) == 0 {
		return c.Raises()
	}
	grown, err := c.WithWeights(osds)
	if err != nil {
		return nil, err
	}
	for i := range c.OSDs.Pools {
		if p := &c.OSDs.Pools[i]; Follows(p) {
			if r, err := c.RaiseInto(grown, p); err != nil {
				return nil, err
			} else if r != nil {
				list = append(list, *r)
			}
		}
	}
	return list, nil
}

// RaiseInto is like RaiseOf for a cluster that turns into grown, a result of WithWeights, in the same change. If a pool only gets back
// copies for which hosts were missing, From and To are equal. If the weights are so unequal that CRUSH would not find an OSD for every
// copy, the new rule allows more tries.
func (c Cluster) RaiseInto(grown Cluster, p *osdmap.Pool) (*Raise, error) {
	found, err := grown.RaiseOf(p)
	if err != nil {
		return nil, err
	}
	if found == nil {
		if found = c.refill(grown, p); found == nil {
			return nil, nil
		}
	}
	var r Raise
	// The last limit is enough for weights of about 1 to 1000. With a higher limit, the monitors' test of a new map could time out.
	for _, found.Tries = range []int{0, 200, 1000, 10000} {
		var complete func() (bool, error)
		if r, complete, err = c.retarget(grown, p, *found); err != nil {
			return nil, err
		}
		if r.Undersized() {
			break
		}
		if ok, err := complete(); ok || err != nil {
			return &r, err
		}
	}
	return &r, nil
}

// refill returns a change without new settings if a pool lacks hosts or OSDs for its copies, and grown has more of them. Otherwise it
// returns nil.
func (c Cluster) refill(grown Cluster, p *osdmap.Pool) *Raise {
	id := osdmap.RuleOf(c.Crush, p)
	if p.Erasure() || id < 0 {
		return nil
	}
	root, spread, ok := c.spreadOf(c.Crush.Rules[id])
	if !ok {
		return nil
	}
	if now := spread.places(c.osdsByHost(root)); now >= p.Size || spread.places(grown.osdsByHost(root)) <= now {
		return nil
	}
	copies := Copies{p.Size, p.MinSize, spread}
	return grown.newRaise(p, root, copies, copies)
}

// places returns how many copies of a PG fit on hosts with these numbers of OSDs.
func (s Spread) places(hosts []int) (n int) {
	for _, osds := range hosts {
		switch s {
		case OverOSDs:
			n += osds
		case OverTwoHosts:
			n += min(osds, 2)
		case OverHosts:
			n += min(osds, 1)
		}
	}
	return n
}

// Undersized reports whether the pool still has too few hosts or OSDs for its copies after the change.
func (r Raise) Undersized() bool {
	return r.OSDs < r.To.Size || r.To.Spread == OverHosts && r.Hosts < r.To.Size || r.To.Spread == OverTwoHosts && 2*r.Hosts < r.To.Size
}

// triedPGs is the smallest number of PGs for which a new rule is tried, so that the rule also works after PGs were split.
const triedPGs = 512

// retarget sets the rule and the bytes of a change that leads from c to grown. The returned function reports whether the rule gives every
// PG all its copies.
func (c Cluster) retarget(grown Cluster, p *osdmap.Pool, r Raise) (_ Raise, complete func() (bool, error), err error) {
	after, rule := grown.Crush, grown.Crush.Rules[osdmap.RuleOf(grown.Crush, p)]
	if r.To.Spread != r.From.Spread || r.Tries > 0 {
		root, _, _ := grown.spreadOf(rule)
		if after, rule, err = r.WithRule(after, root); err != nil {
			return r, nil, err
		}
	}
	r.Rule = rule.Name
	r.Bytes, err = c.bytesToCopy(p, after, rule, r.To.Size)
	return r, func() (bool, error) {
		m, pool := *c.OSDs, *p
		pool.Size, pool.Rule, pool.PGs, pool.PGPs = r.To.Size, int(rule.Ruleset), max(p.PGs, triedPGs), max(p.PGs, triedPGs)
		m.Pools = []osdmap.Pool{pool}
		mapper, err := osdmap.NewMapper(&m, after)
		if err != nil {
			return false, err
		}
		for seed := range pool.PGs {
			if osds, err := mapper.Raw(nil, &m.Pools[0], seed); err != nil || len(osds) < pool.Size {
				return false, err
			}
		}
		return true, nil
	}, err
}

// WithRule is like WithSpread for the rule that the change leads to.
func (r Raise) WithRule(m *crush.Map, root crush.ItemID) (*crush.Map, *crush.Rule, error) {
	return withRule(m, root, r.To.Spread, r.To.Size, r.Tries)
}

// SpreadsSingleCopy reports whether a pool has only one copy, on one host, and would be spread over several hosts in grown. The failure of
// any of these hosts would then lose data.
func (c Cluster) SpreadsSingleCopy(grown Cluster, p *osdmap.Pool) bool {
	id := osdmap.RuleOf(c.Crush, p)
	if p.Size > 1 || id < 0 {
		return false
	}
	root, _, ok := c.spreadOf(c.Crush.Rules[id])
	return ok && countFull(c.osdsByHost(root)) == 1 && countFull(grown.osdsByHost(root)) > 1
}

// WeightOf returns an OSD's CRUSH weight, or 0 if it is in no bucket.
func (c Cluster) WeightOf(osd crush.ItemID) crush.Weight {
	holder := c.Crush.Holder(osd)
	if holder == nil {
		return 0
	}
	return holder.Weights[slices.Index(holder.Items, osd)]
}

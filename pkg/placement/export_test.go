package placement

import (
	"fmt"
	"math/rand/v2"
)

// CheapestIsNoDearer balances a cluster and, for several sets of random prices, compares each PG's cheapest placement with its planned
// placement. The lower bound on moves is only valid if the cheapest placement never costs more. It returns the number of PGs checked and
// the violations.
func CheapestIsNoDearer(c Cluster, seed uint64) (looked int, costlier []string, err error) {
	w, err := newWorld(c)
	if err != nil {
		return 0, nil, err
	}
	random := rand.New(rand.NewPCG(seed, 0))
	for _, g := range w.groups() {
		g.balance(g.save(), false, 0)
		x := g.newPricer(g.caps(g.fullest()))
		if x == nil {
			continue
		}
		for range 6 {
			for _, o := range g.ids {
				x.price[o] = max(0, 2*random.Float64()-0.5)
			}
			for _, p := range g.members {
				for i := p.first; i < p.end; i++ {
					q := &g.pgs[i]
					if q.frozen {
						continue
					}
					least, have := 0.0, float64(q.differing(g.places(q), g.oldPlaces(q)))
					for b := range p.rule.blocks {
						least += x.cheapestOf(q, &p.rule.blocks[b], x.rings[q], nil).cost
					}
					for _, o := range g.places(q) {
						if g.isOSD(o) {
							have += x.price[o]
						}
					}
					looked++
					if least > have+1e-9 {
						costlier = append(costlier, fmt.Sprintf("%v at %v costs %.3f, the cheapest %.3f", q.id(), g.places(q), have, least))
					}
				}
			}
		}
	}
	return looked, costlier, nil
}

package placement

import "slices"

// annealAttempts lists the annealing attempts in order. Each has a start and an end temperature, as fractions of a shard, and a move
// budget, as a multiple of the minimum number of moves.
var annealAttempts = []attempt{
	{0.2, 0.002, lowMoveBudget, 1}, {0.05, 0.002, lowMoveBudget, 1}, {0.2, 0.002, highMoveBudget, 1}, {0.5, 0.005, highMoveBudget, 1},
	{0.2, 0.002, lowMoveBudget, 4}, {0.3, 0.002, lowMoveBudget, 6}, {0.2, 0.002, highMoveBudget, 8},
}

// bundledTries are the attempts for rules whose shards move together. For such rules, the minimum number of moves is only roughly known.
// Moving more than three times that minimum is not worth the last half percent of balance.
var bundledTries = []attempt{
	{1, 0.02, 1.5, 1}, {0.2, 0.002, 1.5, 2}, {1, 0.02, 3, 1}, {0.3, 0.002, 3, 3},
}

// bisectionSteps is the number of bisection steps between the lowest possible level and the level achieved so far. Bisection is used for
// rules whose shards move together, because the lowest level may then be far out of reach.
const bisectionSteps = 5

// squeezeAttempts is the number of attempts to find a plan with fewer moves. The attempts cycle through the start temperatures listed in
// the variable heats.
const squeezeAttempts = 9

var heats = []float64{0.2, 0.05, 0.5}

type attempt struct {
	hot, cold, budget float64
	durationFactor    int // the search's duration, as a multiple of the shortest search
}

// tuneTarget describes the plan that tune aims for. The plan's fill level should be close to the target level. Its moves, counted from the
// starting placement, should barely exceed the minimum.
type tuneTarget struct {
	start   *savedPlacement
	level   float64
	least   int64
	bundled bool // the rule makes some shards move together
}

// tune improves a plan by simulated annealing. Moves are counted from start.
func (g *group) tune(start *savedPlacement, lowest float64, least int64) {
	a := tuneTarget{start, lowest, least, slices.ContainsFunc(g.members, (*pool).bundled)}
	switch {
	case a.bundled:
		g.anneal(bundledTries, a)
		if !g.isNearTarget(a) {
			g.approach(a)
		}
	case !g.even: // with equally sized shards, the solver has already found the optimum
		g.anneal(annealAttempts, a)
	}
	g.squeeze(a)
}

// approach uses bisection to find a level that can be reached.
func (g *group) approach(a tuneTarget) {
	low, high := a.level, g.fullest()
	for range bisectionSteps {
		if high <= a.level*levelTolerance {
			return
		}
		mid, was := a, g.save()
		mid.level = (low + high) / 2
		g.anneal(bundledTries[len(bundledTries)-2:], mid)
		if now := g.fullest(); now < high {
			high = now
		} else {
			g.load(was)
		}
		if !g.isNearTarget(mid) {
			low = mid.level
		}
	}
}

// squeeze searches for equally balanced plans that move less data. It first tries to cut the moves to just above the minimum. After each
// failure, it tries a cut that is half as large.
func (g *group) squeeze(a tuneTarget) {
	if g.shards() > manyShards {
		return
	}
	a.level = max(a.level, g.fullest()/levelTolerance)
	part, timeout := 1.0, 2
	if a.bundled {
		timeout = 4
	}
	for i := range squeezeAttempts {
		moved := g.movedSince(a)
		if moved <= goodEnoughMoves {
			return
		}
		best, full := g.save(), g.fullest()
		g.anneal([]attempt{{heats[i%len(heats)], 0.002, max(lowMoveBudget, moved-part*(moved-1)), timeout}}, a)
		if !g.isNearTarget(a) || g.movedSince(a) >= moved || g.even && !a.bundled && g.fullest() > full {
			g.load(best)
			part /= 2
		}
	}
}

// shards counts the shards of the group.
func (g *group) shards() (n int) {
	for _, p := range g.members {
		n += (p.end - p.first) * p.Size
	}
	return n
}

// isNearTarget reports whether the plan is close enough to the target level.
func (g *group) isNearTarget(a tuneTarget) bool { return g.fullest() <= a.level*levelTolerance }

// movedSince returns the moved load as a multiple of the minimum.
func (g *group) movedSince(a tuneTarget) float64 {
	_, load := g.change(a.start)
	return float64(load) / float64(max(1, a.least))
}

// Annealing stops after maxFruitless consecutive attempts without a gain if the plan is within the factor nearEnough of the target level.
// If the plan is further from the target, annealing continues, because the longer attempts often still gain half a percent.
const maxFruitless, nearEnough = 2, 1.004

// anneal continues the search for a plan at the target level, and keeps the result if it is better.
func (g *group) anneal(list []attempt, a tuneTarget) {
	best, was := g.save(), g.targetDistance(a)
	fruitless := 0
	for i, try := range list {
		stalled := !a.bundled && fruitless >= maxFruitless && g.fullest() <= a.level*nearEnough
		if was == 0 || stalled || a.bundled && len(list) > 1 && g.isNearTarget(a) {
			return
		}
		t := g.newTuner(a.level)
		if i > 0 && len(t.all) > manyShards {
			return
		}
		_, t.bytes = g.change(a.start)
		t.state += uint64(i)
		t.attempt, t.most = try, int64(try.budget*float64(a.least))
		g.load(t.search())
		if now := g.targetDistance(a); now < was {
			best, was, fruitless = g.save(), now, 0
		} else {
			g.load(best)
			fruitless++
		}
	}
}

// goodEnoughMoves is the multiple of the minimum moved bytes below which a plan is not optimized further.
const goodEnoughMoves = 1.01

// targetDistance scores the plan's distance from the target; 0 means that the target is reached. Moves above the minimum are penalized, and
// much more heavily at 3 % above it than at 1 %. For rules whose shards move together, the penalty is small.
func (g *group) targetDistance(a tuneTarget) float64 {
	moved := g.movedSince(a)
	above := max(0, g.fullest()/a.level-levelTolerance) * 20
	if a.bundled {
		return above + max(0, moved-goodEnoughMoves)/200
	}
	return above + max(0, moved-goodEnoughMoves)/5 + max(0, moved-1.03)*5
}

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

// operation is one kind of step. Its function picks the arguments, and returns the work. It must not change anything before that work
// starts, because a pick abandons it if there is nothing to pick.
type operation struct {
	name   string
	weight int // how often it is drawn, relative to the others
	plan   func(*randomRun, *choices) func()
}

var errInapplicable = errors.New("the step does not fit the state of the cluster")

// choices makes the choices of one step: at random, or as a given step has them. The picks depend only on the earlier steps, not on their
// timing, so a seed always gives the same steps.
type choices struct {
	random *rand.Rand // nil for a given step
	given  model.Step
	step   model.Step
	// partner has the choices of the step that runs at the same time, or is nil.
	partner     *choices
	used, owned []string
	isAlone     bool
	isFault     bool
}

func (c *choices) require(condition bool) {
	if !condition {
		panic(errInapplicable)
	}
}

// alone keeps other steps from starting together with this one.
func (c *choices) alone() {
	c.require(c.partner == nil)
	c.isAlone = true
}

// pick chooses an argument among the candidates that satisfy all conditions, and that the concurrent step does not own.
func pick[T any](c *choices, candidates []T, conditions ...func(T) bool) T {
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(one T) bool {
		isOwned := c.partner != nil && slices.Contains(c.partner.owned, fmt.Sprint(one))
		return isOwned || slices.ContainsFunc(conditions, func(holds func(T) bool) bool { return !holds(one) })
	})
	i, next := -1, len(c.step.Arguments)
	if c.random != nil && len(candidates) > 0 {
		i = c.random.IntN(len(candidates))
	} else if next < len(c.given.Arguments) {
		i = slices.IndexFunc(candidates, func(one T) bool { return fmt.Sprint(one) == c.given.Arguments[next] })
	}
	c.require(i >= 0)
	name := fmt.Sprint(candidates[i])
	c.step.Arguments, c.used = append(c.step.Arguments, name), append(c.used, name)
	return candidates[i]
}

// own is pick for an argument that the concurrent step must not use.
func own[T any](c *choices, candidates []T, conditions ...func(T) bool) T {
	isFree := func(one T) bool { return c.partner == nil || !slices.Contains(c.partner.used, fmt.Sprint(one)) }
	chosen := pick(c, candidates, append(conditions, isFree)...)
	c.owned = append(c.owned, fmt.Sprint(chosen))
	return chosen
}

// ownFreeName picks one of a few names that is not in use. Names therefore return after a deletion.
func ownFreeName[T fmt.Stringer](c *choices, prefix string, limit int, existing []T) string {
	var names []string
	for i := range limit {
		names = append(names, fmt.Sprint(prefix, i+1))
	}
	return own(c, names, func(name string) bool {
		return !slices.ContainsFunc(existing, func(e T) bool { return e.String() == name })
	})
}

// killTime returns the time after which the step's main command is killed. For three steps in four it is 0, which means never.
func (c *choices) killTime() time.Duration { return c.killTimeIn(10 * time.Millisecond) }

// lateKillTime is killTime for a command that takes many seconds.
func (c *choices) lateKillTime() time.Duration { return c.killTimeIn(100 * time.Millisecond) }

// killTimeIn draws at most 320 units, and prefers short times.
func (c *choices) killTimeIn(unit time.Duration) time.Duration {
	c.step.Kill = c.given.Kill
	if c.random != nil && c.random.IntN(4) == 0 {
		c.step.Kill = time.Duration(1+c.random.IntN(40<<c.random.IntN(4))) * unit
	}
	return c.step.Kill
}

// plannedStep is a step that is ready to run.
type plannedStep struct {
	*choices

	work func()
}

// plan returns false if the operation cannot run now, or not with the given arguments.
func (r *randomRun) plan(o operation, c *choices) (planned plannedStep, ok bool) {
	defer func() {
		if cause := recover(); cause != nil && cause != any(errInapplicable) {
			panic(cause)
		}
	}()
	c.step.Operation = o.name
	return plannedStep{c, o.plan(r, c)}, true
}

// draw runs random steps while more returns true. One in five starts together with the next.
func (r *randomRun) draw(seed uint64, more func() bool) {
	random := rand.New(rand.NewPCG(seed, uint64(len(r.machines))))
	var urn []operation
	for _, o := range operations() {
		urn = append(urn, slices.Repeat([]operation{o}, o.weight)...)
	}
	drawOne := func(partner *choices) (plannedStep, bool) {
		return r.plan(urn[random.IntN(len(urn))], &choices{random: random, partner: partner})
	}
	for more() {
		first, ok := drawOne(nil)
		if !ok {
			continue
		}
		group := []plannedStep{first}
		if !first.isAlone && !first.isFault && random.IntN(5) == 0 {
			for try := 0; try < len(urn) && len(group) == 1; try++ {
				if second, ok := drawOne(first.choices); ok {
					group = append(group, second)
				}
			}
		}
		r.runSteps(group)
	}
}

func operationOf(s model.Step) (operation, bool) {
	i := slices.IndexFunc(operations(), func(o operation) bool { return o.name == s.Operation })
	if i < 0 {
		return operation{}, false
	}
	return operations()[i], true
}

// parseSteps needs no cluster, so that a typing error fails the test at once.
func parseSteps(t *testing.T, text string) []model.Step {
	t.Helper()
	steps, err := model.ParseSteps(text)
	if err != nil || len(steps) == 0 {
		t.Fatalf("read the steps: %v", cmp.Or(err, errors.New("there are none")))
	}
	for _, s := range steps {
		if _, ok := operationOf(s); !ok {
			t.Fatalf("%s: unknown operation; random_operations_test.go has the list", s)
		}
	}
	return steps
}

// replay runs steps of parseSteps. It skips those that do not fit, for example because the step that creates their volume was deleted.
func (r *randomRun) replay(steps []model.Step) {
	var group []plannedStep
	for _, s := range steps {
		o, _ := operationOf(s)
		c := &choices{given: s}
		if len(group) > 0 {
			c.partner = group[0].choices
		}
		planned, ok := r.plan(o, c)
		if ok {
			group = append(group, planned)
		} else {
			r.note("# skipped %s: %v", s, errInapplicable)
		}
		if !ok || !s.Concurrent || c.isAlone || c.isFault || len(group) == 2 {
			r.runSteps(group)
			group = nil
		}
	}
	r.runSteps(group)
}

func (r *randomRun) runSteps(group []plannedStep) {
	var running []<-chan struct{}
	for i, s := range group {
		s.step.Concurrent = i < len(group)-1
		r.steps = append(r.steps, s.step)
		r.note("%s", s.step)
		running = append(running, r.spawn(s.work))
	}
	for _, done := range running {
		r.join(done)
	}
	r.check()
}

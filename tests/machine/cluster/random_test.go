package cluster

import (
	"cmp"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/holdfast-storage/holdfast/tests/harness/tier"
	"github.com/holdfast-storage/holdfast/tests/machine/model"
)

const (
	seedVariable  = "HOLDFAST_RANDOM_SEED"
	timeVariable  = "HOLDFAST_RANDOM_TIME"  // how long a long run draws steps
	stepsVariable = "HOLDFAST_RANDOM_STEPS" // a file with steps to run instead of random ones

	shortRunSteps, shortRunFaults = 16, 3
)

func TestRandomStepsOnThreeMachines(t *testing.T) { testRandomSteps(t, 3) }

func TestRandomStepsOnOneMachine(t *testing.T) {
	tier.Long(t)
	testRandomSteps(t, 1)
}

func testRandomSteps(t *testing.T, machines int) {
	t.Helper()
	t.Parallel()
	seed := tier.Seed(t, seedVariable)
	limit, err := time.ParseDuration(cmp.Or(os.Getenv(timeVariable), "30m"))
	if err != nil {
		t.Fatalf("%s: %v", timeVariable, err)
	}
	var steps []model.Step
	if file := os.Getenv(stepsVariable); file != "" {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatalf("%s: %v", stepsVariable, err)
		}
		steps = parseSteps(t, string(text))
	}
	r := newRandomRun(t, machines)
	deadline := time.Now().Add(limit)
	for _, v := range r.run(func() {
		switch {
		case steps != nil:
			r.replay(steps)
		case tier.IsLong():
			r.draw(seed, func() bool { return time.Now().Before(deadline) })
		default:
			r.draw(seed, func() bool { return len(r.steps) < shortRunSteps || r.faults < shortRunFaults })
		}
	}) {
		t.Error(v)
	}
}

func TestRandomStepsFindADamagedFile(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	steps := parseSteps(t, "create v1 m1 ext4\nwrite v1 m1\ncheck v1 m1\ndamage v1 m1\ncheck v1 m1\nunmount v1 m1")
	r := newRandomRun(t, 1)
	found := r.run(func() { r.replay(steps) })
	if len(r.steps) != 5 || !slices.ContainsFunc(found, func(v model.Violation) bool { return v.Rule == model.NoLoss }) {
		t.Errorf("after the steps %q, the model reports %q", r.steps, found)
	}
}

// rareSteps has the operations that a run of 30 minutes may never draw, because each takes long or needs another one first.
const rareSteps = `create v1 m2 cephfs
create v2 m1 ext4
bench m2 kill=3s
share m3 kill=1s
cut-cable m3 20s
recover
encrypt m2 on kill=5s
recover
rotate-keys m3 kill=2s
maintenance m2 m1 3s kill=500ms
recover
change-address m3 3s
recover
add-osd m2
recover
remove-osd m2 kill=1s
recover
add-osd m2 kill=3s
recover
leave m3 3s kill=2s
recover`

func TestRandomStepsThatAreRarelyDrawn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	steps, r := parseSteps(t, rareSteps), newRandomRun(t, 3)
	if found := r.run(func() { r.replay(steps) }); len(found) > 0 || len(r.steps) != len(steps) {
		t.Errorf("after %d of %d steps, the model reports %q", len(r.steps), len(steps), found)
	}
}

func TestRandomStepsWithMirrors(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	steps := parseSteps(t, "create v1 m1 cephfs\ncreate v2 m1 encrypted\nmirror v1 m1 failover kill=1s\nmirror v2 m1 failover kill=500ms")
	r := newRandomRun(t, 1)
	if found := r.run(func() { r.replay(steps) }); len(found) > 0 || len(r.steps) != len(steps) {
		t.Errorf("after %d of %d steps, the model reports %q", len(r.steps), len(steps), found)
	}
}

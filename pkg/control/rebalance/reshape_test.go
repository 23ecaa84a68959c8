package rebalance

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// addRule adds a rule that no pool uses, as happens while a pool is created.
func (f *fakeCeph) addRule(t *testing.T) {
	rule := *f.crush.Rules[0]
	rule.ID, rule.Ruleset, rule.Name = len(f.crush.Rules), uint8(len(f.crush.Rules)), "another"
	f.crush.Rules = append(f.crush.Rules, &rule)
	if err := f.crush.Rebuild(); err != nil {
		t.Error(err)
	}
	f.version++
}

// once calls the function do when a command with the given prefix is sent for the first time.
func once(f *fakeCeph, prefix string, do func()) {
	f.fail = func(p string) error {
		if p == prefix {
			f.fail = nil
			do()
		}
		return nil
	}
}

// TestPoolsAreMadeBesideAChangeOfTheMap adds a rule before a plan and during each of the plan's CRUSH map changes.
func TestPoolsAreMadeBesideAChangeOfTheMap(t *testing.T) {
	for _, at := range []string{"osd dump", "osd set", "osd pg-upmap-items", "osd unset"} {
		t.Run(at, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				r := adding()
				r.Changes = append(r.Changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_DRAIN, Host: "h3"})
				p := planned(t, f, r)
				once(f, at, func() {
					f.addRule(t)
					time.Sleep(2 * maxCheckAge) // so that the map is read again
				})
				if err := run(t, f, p, &journal{}, free); err != nil {
					t.Fatal(err)
				}
				weightOf := placement.Cluster{Crush: f.crush}.WeightOf
				if n := len(f.crush.Rules); n != 2 || len(f.flags) > 0 || weightOf(4) != 0 || weightOf(6) != 2*crush.One {
					t.Errorf("%d rules, flags %v, osd.4 weighs %d, osd.6 %d", n, f.flags, weightOf(4), weightOf(6))
				}
			})
		})
	}
}

// TestAPlanIsStaleWhereTheMapIsNotAsItsNextStepExpects sets the weights that a later step expects while an earlier map change is in
// progress.
func TestAPlanIsStaleWhereTheMapIsNotAsItsNextStepExpects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		r := adding()
		r.Changes = append(r.Changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_DRAIN, Host: "h3"})
		p := planned(t, f, r)
		if err := run(t, f, p, &journal{}, free); err != nil {
			t.Fatal(err)
		}
		last := f.crush // the map that the plan's last step expects
		f = newFake(t)
		once(f, "osd pg-upmap-items", func() {
			f.crush = last
			time.Sleep(2 * maxCheckAge)
		})
		err := run(t, f, p, j, free)
		if !errors.Is(err, fault.Precondition) {
			t.Fatal(err)
		}
		if err := run(t, f, p, j, free); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "abandon") {
			t.Errorf("once more: %v", err)
		}
		if reason, err := planner(f).Stale(t.Context(), p, j.Records()); !strings.Contains(reason, "CRUSH map") || err != nil {
			t.Errorf("stale: %q, %v", reason, err)
		}
		if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || len(f.flags) > 0 {
			t.Errorf("%v, flags %v", err, f.flags)
		}
	})
}

// TestWhoFinishesAfterHavingStoodStillChangesNothing stalls a leader while it cleans up after a run, and lets another leader change the map
// meanwhile.
func TestWhoFinishesAfterHavingStoodStillChangesNothing(t *testing.T) {
	for _, at := range []string{"osd pg-upmap-items", "osd unset"} {
		synctest.Test(t, func(t *testing.T) {
			f, j := newFake(t), &journal{}
			p := planned(t, f, adding())
			ctx, cancel := context.WithCancel(t.Context())
			f.fail = func(prefix string) error {
				if prefix == "osd pg-upmap-items" {
					cancel()
				}
				return ctx.Err()
			}
			e := executor.Executor{Registry: Steps(f, free), Now: time.Now}
			if err := e.Run(ctx, p, j); !errors.Is(err, context.Canceled) || !f.flags[flagNorebalance] {
				t.Fatalf("%v, flags %v", err, f.flags)
			}
			was := len(f.upmaps)
			stood := false
			f.fail = func(prefix string) error {
				if prefix != at || stood {
					return nil
				}
				stood, was = true, len(f.upmaps)
				if err := f.crush.SetItemWeight(3, 5<<16); err != nil {
					t.Error(err)
				}
				if err := f.crush.Rebuild(); err != nil {
					t.Error(err)
				}
				time.Sleep(2 * maxCheckAge)
				return fault.New(fault.Unavailable, "an election")
			}
			if err := planner(f).Finish(t.Context(), p, j.Records()); !errors.Is(err, errTakenOver) {
				t.Errorf("%s: %v", at, err)
			}
			if len(f.upmaps) != was || !f.flags[flagNorebalance] {
				t.Errorf("%s: %d upmaps were set, flags %v", at, len(f.upmaps)-was, f.flags)
			}
		})
	}
}

// TestAPersonsFlagIsLeftAlone has an administrator set norebalance, once before a map change and once while data moves after the change.
func TestAPersonsFlagIsLeftAlone(t *testing.T) {
	for _, at := range []string{"osd dump", "pg stat"} {
		synctest.Test(t, func(t *testing.T) {
			f, j := newFake(t), &journal{}
			p := planned(t, f, adding())
			f.fail = func(prefix string) error {
				if prefix == at && (at == "osd dump" || slices.Contains(f.asked, "osd unset")) {
					f.fail, f.flags[flagNorebalance] = nil, true
				}
				return nil
			}
			time.Sleep(maxCheckAge)
			if err := run(t, f, p, j, free); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), flagNorebalance) {
				t.Errorf("%s: %v", at, err)
			}
			if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || !f.flags[flagNorebalance] {
				t.Errorf("%s: %v, flags %v", at, err, f.flags)
			}
		})
	}
}

// TestAFlagThatIsSetBeforeACancelIsLeftAlone covers an administrator who sets norebalance and then cancels the plan, to stop all data
// movement.
func TestAFlagThatIsSetBeforeACancelIsLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		p := planned(t, f, adding())
		ctx, cancel := context.WithCancel(t.Context())
		f.fail = func(prefix string) error {
			if prefix == "pg stat" && slices.Contains(f.asked, "osd unset") {
				f.fail, f.flags[flagNorebalance] = nil, true
				cancel()
			}
			return nil
		}
		e := executor.Executor{Registry: Steps(f, free), Now: time.Now}
		if err := e.Run(ctx, p, j); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || !f.flags[flagNorebalance] {
			t.Errorf("%v, flags %v", err, f.flags)
		}
	})
}

// TestMovementIsNotLetGoBeforeUpmapsKeepData has the monitors refuse upmaps for a while, during both the run and its cleanup.
func TestMovementIsNotLetGoBeforeUpmapsKeepData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		p := planned(t, f, adding())
		f.fail = func(prefix string) error {
			if prefix == "osd pg-upmap-items" {
				return fault.New(fault.Denied, "no")
			}
			return nil
		}
		if err := run(t, f, p, j, free); !errors.Is(err, fault.Denied) {
			t.Fatal(err)
		}
		if err := planner(f).Finish(t.Context(), p, j.Records()); !errors.Is(err, fault.Denied) || !f.flags[flagNorebalance] {
			t.Errorf("%v, flags %v", err, f.flags)
		}
		f.fail = nil
		if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || len(f.flags) > 0 || len(f.upmaps) == 0 {
			t.Errorf("%v, flags %v, %d upmaps", err, f.flags, len(f.upmaps))
		}
	})
}

func TestAChangeOfAnOlderProgramIsNotTouched(t *testing.T) {
	f := newFake(t)
	p := plan.Plan{Steps: []plan.Step{{Kind: KindReshape, Args: []byte(`{"crush_before":"a","crush_after":"b"}`)}}}
	f.flags[flagNorebalance] = true
	err := planner(f).Finish(t.Context(), p, []executor.Record{{Event: executor.StepBegun}})
	if !errors.Is(err, fault.Unsupported) || !f.flags[flagNorebalance] {
		t.Errorf("%v, flags %v", err, f.flags)
	}
}

// TestACommandIsDecidedBeforeARunEnds cancels a run while a monitor is slow to respond.
func TestACommandIsDecidedBeforeARunEnds(t *testing.T) {
	for _, at := range []string{"osd set", "osd setcrushmap", "osd pg-upmap-items", "osd unset"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(t)
			p := planned(t, f, adding())
			ctx, cancel := context.WithCancel(t.Context())
			answered := false
			once(f, at, func() {
				cancel()
				time.Sleep(time.Second)
				answered = true
			})
			e := executor.Executor{Registry: Steps(cut{f}, free), Now: time.Now}
			if err := e.Run(ctx, p, &journal{}); !errors.Is(err, context.Canceled) || !answered {
				t.Errorf("%s: %v, answered: %v", at, err, answered)
			}
		})
	}
}

// cut is a cluster whose calls return early when their context is done, although the commands still take effect afterwards.
type cut struct{ *fakeCeph }

func (c cut) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	var out []byte
	var err error
	done := make(chan struct{})
	go func() {
		defer close(done)
		out, err = c.fakeCeph.Mon(ctx, cmd, input)
	}()
	select {
	case <-done:
		return out, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// TestWhatIsRemovedWithoutWeightIsRemoved checks that a change that moves no data is still applied.
func TestWhatIsRemovedWithoutWeightIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		for _, verb := range []coordinatorv1.OSDChange_Verb{coordinatorv1.OSDChange_VERB_DRAIN, coordinatorv1.OSDChange_VERB_REMOVE} {
			if err := run(t, f, planned(t, f, &coordinatorv1.PlanRebalanceRequest{Changes: []*coordinatorv1.OSDChange{{Verb: verb, Host: "h3"}}}),
				&journal{}, free); err != nil {
				t.Fatal(err)
			}
		}
		if f.crush.BucketNamed("h3") != nil {
			t.Error("h3 is there")
		}
	})
}

func TestOSDsWithoutWeightPlaceNothing(t *testing.T) {
	f := newFake(t)
	h1 := f.crush.BucketNamed("h1")
	f.crush.ChooseArgs = []crush.ChooseArgs{
		{Index: crush.DefaultChooseArgs, Args: []crush.ChooseArg{{Bucket: h1.ID, WeightSet: [][]crush.Weight{{crush.One, crush.One / 2}}}}},
	}
	hash := func() string {
		if err := f.crush.Rebuild(); err != nil {
			t.Fatal(err)
		}
		hash, err := placesHash(f.crush)
		if err != nil {
			t.Fatal(err)
		}
		return hash
	}
	was := hash()
	f.crush.AddDevice(crush.Device{ID: 6, Name: "osd.6"}, h1, 0)
	if is := hash(); is != was || len(f.crush.ChooseArgs[0].Args[0].WeightSet[0]) != 3 {
		t.Errorf("another hash with %+v", f.crush.ChooseArgs)
	}
	f.crush.ChooseArgs[0].Args[0].WeightSet[0][1] = crush.One
	if hash() == was {
		t.Error("the same hash with other overrides")
	}
}

// TestAFlagThatAPersonSetsWhileDataMovesStays checks that an administrator's norebalance flag stays set, even if the leader dies and the
// next leader continues the plan.
func TestAFlagThatAPersonSetsWhileDataMovesStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		p := planned(t, f, adding())
		ctx, cancel := context.WithCancel(t.Context())
		f.fail = func(prefix string) error {
			if prefix == "pg stat" && slices.Contains(f.asked, "osd unset") {
				f.fail, f.flags[flagNorebalance] = nil, true
				cancel()
			}
			return nil
		}
		e := executor.Executor{Registry: Steps(f, free), Now: time.Now}
		if err := e.Run(ctx, p, j); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || !f.flags[flagNorebalance] {
			t.Fatalf("%v, flags %v", err, f.flags)
		}
		if err := run(t, f, p, j, free); !errors.Is(err, fault.Precondition) || !f.flags[flagNorebalance] {
			t.Errorf("%v, flags %v", err, f.flags)
		}
	})
}

// TestAFlagThatCouldNotBeLiftedIsLiftedWhenThePlanGoesOn makes the monitors unavailable for longer than a step's timeout.
func TestAFlagThatCouldNotBeLiftedIsLiftedWhenThePlanGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, j := newFake(t), &journal{}
		p := planned(t, f, adding())
		f.fail = func(prefix string) error {
			if prefix == "osd unset" || slices.Contains(f.asked, "osd unset") {
				return fault.New(fault.Unavailable, "no quorum")
			}
			return nil
		}
		if err := run(t, f, p, j, free); !errors.Is(err, fault.Unavailable) || !strings.Contains(err.Error(), "resume the plan") {
			t.Fatal(err)
		}
		f.fail = nil
		if err := planner(f).Finish(t.Context(), p, j.Records()); err != nil || len(f.flags) > 0 {
			t.Fatalf("%v, flags %v", err, f.flags)
		}
		if err := run(t, f, p, j, free); err != nil {
			t.Error(err)
		}
		reached(t, f, p)
	})
}

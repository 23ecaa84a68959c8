package pools

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// joinedCeph is a cluster with one copy on host h0, whose other hosts have OSDs without a weight.
type joinedCeph struct {
	*fakeCeph

	listed []placement.NewOSD
}

func joined(t *testing.T, weights ...crush.Weight) *joinedCeph {
	t.Helper()
	f := &joinedCeph{fakeCeph: grown(t)}
	f.crush, f.pools = mapOf(t, []string{"1", "0", "0"}), f.pools[:1]
	f.crush.Rules[0].Steps[1].Arg2 = 0 // over OSDs
	tunables := &f.crush.Tunables      // those of current releases
	tunables.ChooseLocalTries, tunables.ChooseLocalFallbackTries, tunables.ChooseTotalTries = 0, 0, 50
	tunables.ChooseleafDescendOnce, tunables.ChooseleafVaryR, tunables.ChooseleafStable = 1, 1, 1
	for i, w := range weights {
		id := crush.ItemID(i + 1)
		f.listed = append(f.listed, placement.NewOSD{ID: id, Host: f.crush.Holder(id).Name, Weight: w * crush.One})
	}
	return f
}

func (f *joinedCeph) Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error) {
	if cmd["prefix"] == "config-key get" {
		return json.Marshal(f.listed)
	}
	return f.fakeCeph.Mon(ctx, cmd, input)
}

func (f *joinedCeph) plan(t *testing.T, name string) (plan.Plan, error) {
	t.Helper()
	k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }}
	p, _, err := k.Plan(t.Context(), &coordinatorv1.PlanPoolRequest{Name: name, Raise: true}, func(string) []byte { return nil })
	return p, err
}

// run executes a step. It interrupts the step after each of its commands in turn, and checks that no single copy leaves its host.
func (f *joinedCeph) run(t *testing.T, s plan.Step) {
	t.Helper()
	for after := 1; after < 20; after++ {
		step, err := Steps(f)[s.Kind](s, func(executor.Progress) {})
		if err != nil {
			t.Fatal(err)
		}
		if state, err := step.Check(t.Context()); err != nil {
			t.Fatal(err)
		} else if state == executor.Done {
			return
		}
		orders := 0
		f.fail = func(cmd map[string]any) error {
			if cmd["prefix"] != "osd dump" && cmd["prefix"] != "osd getcrushmap" {
				if orders++; orders > after {
					return fault.New(fault.Denied, "interrupted")
				}
			}
			return nil
		}
		if step.Do(t.Context()) == nil && f.peers > 0 {
			t.Error("the step has finished while PGs peer")
		}
		f.fail = nil
		if w := worldOf(t, f.fakeCeph); w.state("vms").Size == 1 && len(w.cluster().Weightless()) < 2 {
			t.Fatal("a new OSD has a weight while the pool has one copy")
		}
	}
	t.Fatalf("step %s does not finish", s.Kind)
}

func TestNewOSDsGetTheirWeightsAfterThePoolsHaveMoreCopies(t *testing.T) {
	for name, c := range map[string]struct {
		weights []crush.Weight
		want    State
	}{
		"two hosts":           {[]crush.Weight{1}, State{Size: 2, MinSize: 1, PGs: 8, Rule: "vms"}},
		"three hosts":         {[]crush.Weight{1, 1}, State{Size: 3, MinSize: 2, PGs: 8, Rule: "over_hosts"}},
		"two unequal hosts":   {[]crush.Weight{20}, State{Size: 2, MinSize: 1, PGs: 8, Rule: "over_osds_200_tries"}},
		"three unequal hosts": {[]crush.Weight{200, 200}, State{Size: 3, MinSize: 2, PGs: 8, Rule: "over_hosts_10000_tries"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := joined(t, c.weights...)
				p, err := f.plan(t, "")
				if err != nil || len(p.Steps) != 1 || p.Steps[0].Kind != KindGrow {
					t.Fatalf("%+v, %v", p, err)
				}
				for _, step := range p.Steps {
					f.run(t, step)
				}
				w := worldOf(t, f.fakeCeph)
				spares, err := w.cluster().HostSpares(w.cluster().HostName)
				want := placement.HostSpare{Data: c.want.Size - 1, Writes: 1, Copies: c.want.Size, Hosts: c.want.Size}
				if err != nil || w.state("vms") != c.want || spares[1] != want {
					t.Errorf("the pool is %+v with %+v: %v", w.state("vms"), spares[1], err)
				}
				if _, err := f.plan(t, ""); !errors.Is(err, fault.Precondition) {
					t.Errorf("a second plan: %v", err)
				}
			})
		})
	}
}

func TestSomePlansSetNoWeights(t *testing.T) {
	if _, err := joined(t).plan(t, ""); !errors.Is(err, fault.Precondition) {
		t.Errorf("OSDs that were emptied: %v", err)
	}
	if _, err := joined(t, 1, 1).plan(t, "vms"); !errors.Is(err, fault.Precondition) {
		t.Errorf("a plan for one pool: %v", err)
	}
}

func TestAReplacementHostGivesAnUndersizedPoolItsCopyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := joined(t, 1, 1)
		f.crush, f.listed = mapOf(t, []string{"1", "1", "0"}), f.listed[1:]
		vms := f.pools[0]
		vms["size"], vms["min_size"] = 3, 2
		vms["application_metadata"] = map[string]any{"rbd": map[string]any{"holdfast_copies": "3/2"}}
		p, err := f.plan(t, "")
		if err != nil || !Grows(p) {
			t.Fatalf("%+v, %v", p, err)
		}
		f.run(t, p.Steps[0])
		if w := worldOf(t, f.fakeCeph); len(w.cluster().Weightless()) > 0 || w.state("vms").Size != 3 || w.state("vms").MinSize != 2 {
			t.Errorf("the pool is %+v, and these OSDs have no weight: %v", w.state("vms"), w.cluster().Weightless())
		}
	})
}

func TestAHostThatAddsNoCopyIsLeftToARebalance(t *testing.T) {
	f := joined(t)
	f.crush, f.listed = mapOf(t, []string{"1", "1", "1", "0"}), []placement.NewOSD{{ID: 3, Host: "h3", Weight: crush.One}}
	vms := f.pools[0]
	vms["size"], vms["min_size"] = 3, 2
	vms["application_metadata"] = map[string]any{"rbd": map[string]any{"holdfast_copies": "3/2"}}
	if _, err := f.plan(t, ""); !errors.Is(err, fault.Precondition) {
		t.Errorf("a plan for a fourth host: %v", err)
	}
}

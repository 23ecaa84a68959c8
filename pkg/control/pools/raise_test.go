package pools

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// grown returns a cluster that started with one disk and now has three hosts.
func grown(t *testing.T) *fakeCeph {
	t.Helper()
	f := newFake(t, "1", "1", "1")
	f.eager = true
	f.crush.Rules[0].Steps[1].Arg2 = 0 // over OSDs
	vms := f.pools[0]
	vms["size"], vms["min_size"] = 1, 1
	vms["application_metadata"] = map[string]any{"rbd": map[string]any{osdmap.CopiesKey: "1/1"}}
	return f
}

func raising(t *testing.T, f *fakeCeph, name, policy string) (plan.Plan, error) {
	t.Helper()
	k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }}
	p, _, err := k.Plan(t.Context(), &coordinatorv1.PlanPoolRequest{Name: name, Raise: true}, func(of string) []byte {
		if of == "cluster" {
			return []byte(policy)
		}
		return nil
	})
	return p, err
}

func TestAClusterThatGrewGetsItsCopies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := grown(t)
		p, err := raising(t, f, "", "")
		if err != nil || len(p.Steps) != 1 || p.Token() != string(p.ID) ||
			!strings.Contains(p.Steps[0].What, "copies 1 -> 3, min_size 1 -> 2, spread over osds -> hosts; Ceph copies ") {
			t.Fatalf("%+v, %v", p, err)
		}
		// Interrupt the run after each of its commands in turn, and resume with another run.
		for after := 1; ; after++ {
			step, err := Steps(f)[KindRaise](p.Steps[0], func(executor.Progress) {})
			if err != nil {
				t.Fatal(err)
			}
			state, err := step.Check(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if state == executor.Done {
				break
			}
			orders := 0
			f.fail = func(cmd map[string]any) error {
				if prefix := cmd["prefix"].(string); strings.Contains(prefix, "set") {
					if orders++; orders > after {
						return fault.New(fault.Denied, "it was cut off")
					}
				}
				return nil
			}
			err = step.Do(t.Context())
			f.fail = nil
			if vms := f.pools[0]; f.busy > 0 && vms["min_size"] != 1 && err == nil {
				t.Errorf("writes wait for copies: %v", vms)
			}
			if err == nil {
				if f.peers > 0 {
					t.Error("the step has finished while PGs peer")
				}
				if err := step.Verify(t.Context()); err != nil {
					t.Error(err)
				}
			}
			if !placement.Follows(worldOf(t, f).pool("vms")) {
				t.Errorf("after %d orders the pool follows nothing any more: %v", after, f.pools[0])
			}
		}
		if vms := f.pools[0]; vms["size"] != 3 || vms["min_size"] != 2 || worldOf(t, f).state("vms").Rule != "over_hosts" {
			t.Errorf("%v", vms)
		}
		if _, err := raising(t, f, "", ""); !errors.Is(err, fault.Precondition) {
			t.Errorf("a plan that was carried out is planned again: %v", err)
		}
	})
}

func worldOf(t *testing.T, f *fakeCeph) world {
	t.Helper()
	w, err := read(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

func TestCopiesThatSomebodyDecidedOnStay(t *testing.T) {
	f := grown(t)
	if _, err := raising(t, f, "", `{"failures":1}`); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "a policy names") {
		t.Errorf("a policy names them: %v", err)
	}
	f.pools[0]["size"] = 2
	if _, err := raising(t, f, "", ""); !errors.Is(err, fault.Precondition) {
		t.Errorf("a person has set them: %v", err)
	}
	if p, err := raising(t, f, "vms", ""); err != nil || len(p.Steps) != 1 {
		t.Errorf("a person asks for more: %+v, %v", p, err)
	}
	f.pools[0]["flags"] = 1 | osdmap.FlagNoSizeChange
	if _, err := raising(t, f, "vms", ""); !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "nosizechange false") {
		t.Errorf("the flag holds them: %v", err)
	}
	if _, err := raising(t, f, "none", ""); !errors.Is(err, fault.NotFound) {
		t.Errorf("%v", err)
	}
}

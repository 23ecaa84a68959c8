package pools

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// TestAPoolOfANamedSizeIsSpreadAnew changes a pool's failure domain and checks that nothing is left to plan afterwards.
func TestAPoolOfANamedSizeIsSpreadAnew(t *testing.T) {
	for name, c := range map[string]struct {
		policy placement.Policy
		over   int32 // the type that the pool's rule chooses
		hosts  int
		says   string
	}{
		"hosts have come": {placement.Policy{Size: 3}, 0, 3,
			"size 3 -> 3, min_size 2 -> 2, PGs 8 -> 32, spread over osds -> hosts; Ceph copies about"},
		"a person wants disks":  {placement.Policy{Size: 3, Domain: "osd"}, 1, 3, "spread over hosts -> osds"},
		"more copies":           {placement.Policy{Size: 4}, 1, 4, "size 3 -> 4, min_size 2 -> 3, PGs 8 -> 32; Ceph copies about"},
		"another class of disk": {placement.Policy{Size: 3, Class: "ssd"}, 1, 3, "create another pool and move the data"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t, []string{"1", "1", "1", "1"}[:c.hosts]...)
				f.crush.Rules[0].Steps[1].Arg2 = c.over
				c.policy.Bytes = 1e12
				policy, err := json.Marshal(c.policy)
				if err != nil {
					t.Fatal(err)
				}
				k := Keeper{Connected: func() (ceph.Cluster, error) { return f, nil }}
				request := &coordinatorv1.PlanPoolRequest{Name: "vms", Policy: policy, Set: true}
				p, _, err := k.Plan(t.Context(), request, func(string) []byte { return nil })
				if err != nil {
					if !strings.Contains(err.Error(), c.says) {
						t.Error(err)
					}
					return
				}
				if !strings.Contains(p.What, c.says) || p.Sync == 0 {
					t.Errorf("%q, %s", p.What, p.Sync)
				}
				step, err := Steps(f)[p.Steps[0].Kind](p.Steps[0], func(executor.Progress) {})
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(step.Do(t.Context()), step.Verify(t.Context())); err != nil {
					t.Error(err)
				}
				if _, _, err := k.Plan(t.Context(), request, func(string) []byte { return nil }); !errors.Is(err, ErrAsWanted) {
					t.Errorf("afterwards: %v", err)
				}
			})
		})
	}
}

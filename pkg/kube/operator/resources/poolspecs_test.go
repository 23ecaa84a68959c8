package resources

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/cephtest"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/approval"
	"github.com/holdfast-storage/holdfast/pkg/kube/operator/operatortest"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// changing returns a plan that copies some data. from is the pool's current size.
func changing(t *testing.T, from int, bytes storage.Bytes) plan.Plan {
	t.Helper()
	args, err := json.Marshal(pools.Set{Name: "vms", From: pools.State{Size: from}, To: pools.State{Size: 3}})
	if err != nil {
		t.Fatal(err)
	}
	return plan.Plan{Sync: bytes, Steps: []plan.Step{{Kind: pools.KindSet, What: "pool vms: size 2 -> 3", Args: args}}}
}

func TestMuchDataMovesOnlyWhenAPersonApproves(t *testing.T) {
	s := &Connection{Cluster: cephtest.NewFake().Connect(), PlacementStatus: func(context.Context) (string, error) { return "", nil }}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	waits, err := s.runOrAwaitApproval(t.Context(), poolSpec{name: "vms"}, changing(t, 1, 5*storage.TiB), false)
	if err != nil || waits == nil || waits.Copies != "5 TiB" {
		t.Fatalf("%+v, %v", waits, err)
	}
	for name, c := range map[string]struct {
		approve string
		plan    plan.Plan
		done    bool
	}{
		"another token":                 {"0123456789abcdef", changing(t, 1, 5*storage.TiB), false},
		"its token, among others":       {"0123456789abcdef, " + waits.Token, changing(t, 1, 5*storage.TiB), true},
		"its token, and a part is done": {waits.Token, changing(t, 2, 2*storage.TiB), true},
		"little data":                   {"", changing(t, 1, storage.MiB), true},
	} {
		approved := approval.Tokens(map[string]string{v1alpha1.Approve: c.approve})
		waits, err := s.runOrAwaitApproval(t.Context(), poolSpec{name: "vms", approved: approved}, c.plan, false)
		if started := err != nil; started != c.done || (waits != nil) == c.done { // the fake has no monitors, so a started plan fails
			t.Errorf("%s: %+v, %v", name, waits, err)
		}
	}
}

func TestMinSizeOneNeedsApprovalAlsoWithoutData(t *testing.T) {
	s := &Connection{Cluster: cephtest.NewFake().Connect(), PlacementStatus: func(context.Context) (string, error) { return "", nil }}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	p := changing(t, 4, 0)
	p.Steps[0].Kind = pools.KindMinSizeOne
	if waits, err := s.runOrAwaitApproval(t.Context(), poolSpec{name: "vms"}, p, false); err != nil || waits == nil || waits.Token == "" {
		t.Errorf("%+v, %v", waits, err)
	}
}

func TestNewDisksChangeNoPoolUnasked(t *testing.T) {
	s := &Connection{
		Cluster: cephtest.NewFake().Connect(), PlacementStatus: func(context.Context) (string, error) { return "plan 1 is running", nil },
	}
	s.Plans = operatortest.InlinePlans{Cluster: s}
	w := poolSpec{name: "vms", generation: 2, last: &v1alpha1.PoolStatus{ObservedGeneration: 2}}
	waits, err := s.runOrAwaitApproval(t.Context(), w, changing(t, 2, storage.MiB), false)
	if err != nil || waits == nil {
		t.Fatalf("%+v, %v", waits, err)
	}
	w.approved = []string{waits.Token}
	if _, err := s.runOrAwaitApproval(t.Context(), w, changing(t, 2, storage.MiB), false); err == nil ||
		!strings.Contains(err.Error(), "is postponed until data movement has finished: plan 1 is running") {
		t.Errorf("beside another plan: %v", err)
	}
}

func TestAPoolLeavesItsCopiesToARunningExpansion(t *testing.T) {
	s := &Connection{PlacementStatus: func(context.Context) (string, error) { return "plan 1 is running", nil }}
	p := changing(t, 2, storage.TiB)
	p.Steps[0].Kind = pools.KindRaise
	for _, automatic := range []bool{true, false} {
		w := poolSpec{name: "vms", generation: 2, last: &v1alpha1.PoolStatus{ObservedGeneration: 2, AutomaticCopies: automatic}}
		if waits, err := s.runOrAwaitApproval(t.Context(), w, p, false); err != nil || (waits == nil) != automatic {
			t.Errorf("automatic is %t: %+v, %v", automatic, waits, err)
		}
	}
}

func TestDisksThatAreAwayTakeNoPGs(t *testing.T) {
	for name, c := range map[string]struct {
		from, to pools.State
		want     bool
	}{
		"fewer PGs":             {pools.State{Size: 3, PGs: 64}, pools.State{Size: 3, PGs: 32}, true},
		"more PGs":              {pools.State{Size: 3, PGs: 32}, pools.State{Size: 3, PGs: 64}, false},
		"more copies, less PGs": {pools.State{Size: 2, PGs: 64}, pools.State{Size: 3, PGs: 32}, false},
	} {
		args, err := json.Marshal(pools.Set{From: c.from, To: c.to})
		if err != nil {
			t.Fatal(err)
		}
		if got := onlyReducesPGs(plan.Plan{Steps: []plan.Step{{Args: args}}}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestAPoolsFieldsArePolicies(t *testing.T) {
	got, err := policyOf(&v1alpha1.PoolSpec{
		FailureDomain: "rack", DeviceClass: "ssd", Replicated: &v1alpha1.ReplicatedSpec{Size: 3},
		Policy: &v1alpha1.PolicySpec{Bytes: "2TB", PGBytes: "50GB", PGsPerOSD: 40},
	})
	if want := (placement.Policy{Domain: "rack", Class: "ssd", Size: 3, Bytes: 2e12, PGBytes: 50e9, PGsPerOSD: 40}); err != nil ||
		got != want {
		t.Errorf("%+v, %v, want %+v", got, err, want)
	}
}

func TestAnUnmetMinimumOfPGsIsReportedOnce(t *testing.T) {
	var status v1alpha1.PoolStatus
	for _, step := range []struct{ pgs, reasons int }{{32, 1}, {32, 1}, {64, 0}} {
		status.PGs = step.pgs
		noteMissingPGs(&status, &v1alpha1.PoolSpec{Parameters: map[string]v1alpha1.Parameter{"pg_num_min": "64"}})
		if len(status.Reasons) != step.reasons {
			t.Errorf("with %d PGs: %q", step.pgs, status.Reasons)
		}
	}
}

package rebalance

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

const zoneType = 9

func moving(hostsAndZones ...string) *coordinatorv1.PlanRebalanceRequest {
	r := &coordinatorv1.PlanRebalanceRequest{}
	for pair := range slices.Chunk(hostsAndZones, 2) {
		r.Changes = append(r.Changes, &coordinatorv1.OSDChange{Verb: coordinatorv1.OSDChange_VERB_MOVE, Host: pair[0], Parent: pair[1]})
	}
	return r
}

// TestHostsMoveIntoZones gives a cluster its first zones, and then moves a host while the pool's failure domain is the zone.
func TestHostsMoveIntoZones(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFake(t)
		apply := func(r *coordinatorv1.PlanRebalanceRequest) {
			t.Helper()
			p := planned(t, f, r)
			if err := run(t, f, p, &journal{}, free); err != nil {
				t.Fatal(err)
			}
			reached(t, f, p)
			for _, c := range r.GetChanges() {
				if now := f.crush.Holder(f.crush.BucketNamed(c.GetHost()).ID); c.GetParent() != "" && now.Name != c.GetParent() {
					t.Errorf("%s is in %s", c.GetHost(), now.Name)
				}
			}
		}
		apply(adding())
		f.crush.Types = slices.Insert(f.crush.Types, 2, crush.Type{ID: zoneType, Name: "zone"})
		for _, zone := range []string{"a", "b", "c"} {
			if _, err := f.crush.AddBucket(zone, zoneType, f.crush.BucketNamed("default")); err != nil {
				t.Fatal(err)
			}
		}
		apply(moving("h1", "a", "h2", "b", "h3", "c", "h4", "a"))
		steps := f.crush.Rules[0].Steps
		steps[len(steps)-2].Arg2 = zoneType
		clear(f.upmaps)
		apply(moving("h4", "b"))

		_, _, err := planner(f).Rebalance(t.Context(), moving("h1", "b", "h3", "b"), 2)
		if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "too few failure domains") {
			t.Errorf("a move that leaves one zone for two copies: %v", err)
		}
		_, _, err = planner(f).Rebalance(t.Context(), moving("h4", "default"), 2)
		if !errors.Is(err, fault.Precondition) || !strings.Contains(err.Error(), "is in no zone") {
			t.Errorf("a move out of all zones: %v", err)
		}
		if _, _, err := planner(f).Rebalance(t.Context(), moving("a", "h1"), 2); !errors.Is(err, fault.Invalid) {
			t.Errorf("a zone into its own host: %v", err)
		}
	})
}

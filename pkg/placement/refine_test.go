package placement_test

import (
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/placementtest"
)

// TestAShardTakesThePlaceOfOneThatGoesHome uses a cluster with an erasure-coded PG whose moves can only be reduced in one way: shard A
// takes the place of shard B, and B returns to an OSD on the host that A leaves.
func TestAShardTakesThePlaceOfOneThatGoesHome(t *testing.T) {
	placementtest.NeedTools(t)
	var sum tally
	sum.try(t, 45)
	if sum.even != 1 || sum.evenGood != 1 {
		t.Errorf("%d of %d groups are at the bound with the fewest moves", sum.evenGood, sum.even)
	}
}

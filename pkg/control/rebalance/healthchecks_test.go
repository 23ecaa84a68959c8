package rebalance

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

func TestMissingCopiesPauseNoPlanIfRecoveryNeedsANewOSD(t *testing.T) {
	withNewOSD, err := crush.Parse([]byte(strings.NewReplacer(
		"osd.1 weight 1.000", "osd.1 weight 0.000", "h1 weight 2.000", "h1 weight 1.000").Replace(text)))
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		change func(*fakeCeph)
		paused bool
	}{
		"recovery has stopped":    {func(*fakeCeph) {}, false},
		"recovery is running":     {func(f *fakeCeph) { f.others = []string{"active+undersized+degraded+remapped+backfilling"} }, true},
		"too few copies to serve": {func(f *fakeCeph) { f.others = []string{"undersized+degraded+peered"} }, false},
		"PGs are peering":         {func(f *fakeCeph) { f.others = []string{"remapped+peering"} }, true},
		"PGs are stale":           {func(f *fakeCeph) { f.others = []string{"stale+active+undersized"} }, true},
		"an OSD may return":       {func(f *fakeCeph) { f.down = true }, true},
		"the down OSDs are out":   {func(f *fakeCeph) { f.down, f.weight[6], f.weight[7] = true, 0, 0 }, false},
		"no OSD is new":           {func(f *fakeCeph) { f.crush = newFake(t).crush }, true},
		"data is damaged":         {func(f *fakeCeph) { f.checks = damaged }, true},
	} {
		f := newFake(t)
		f.crush, f.degraded, f.lacking, f.others = withNewOSD, 56, 0.33, []string{"active+undersized+degraded"}
		test.change(f)
		if reason, err := Trouble(t.Context(), f, 0); err != nil || (reason != "") != test.paused {
			t.Errorf("%s: %q, %v", name, reason, err)
		}
	}
}

// A new manager reports no degraded objects until the OSDs have reported, even while OSDs are down.
func TestAManagerRestartResumesNoPlan(t *testing.T) {
	f := newFake(t)
	f.newManager, f.others = true, []string{"unknown"}
	if reason, err := Trouble(t.Context(), f, 0); err != nil || !strings.Contains(reason, "the manager has restarted") {
		t.Errorf("before the reports: %q, %v", reason, err)
	}
	f.newManager = false // the PGs of a pool whose OSDs have no weight stay unknown until a plan has run
	if reason, err := Trouble(t.Context(), f, 0); err != nil || reason != "" {
		t.Errorf("after the reports: %q, %v", reason, err)
	}
}

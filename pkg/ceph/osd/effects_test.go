package osd

import (
	"strings"
	"testing"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
)

func TestDescribeCancelledSaysWhatIsInEffect(t *testing.T) {
	p := plan.Plan{ID: "p1", Steps: []plan.Step{{Kind: "osd-register"}, {Kind: kindMkfs}, {Kind: "osd-start"}}}
	for done, want := range []string{"nothing was changed", "cannot take data", "takes data", "holdfast osd remove"} {
		if got := DescribeCancelled(p, done); !strings.Contains(got, want) {
			t.Errorf("after %d steps: %s", done, got)
		}
	}
}

func TestBothOSDsOfAReplacementRunDuringTheDrain(t *testing.T) {
	on := func(kind plan.Kind, id plan.DiskID) plan.Step { return plan.Step{Kind: kind, Disks: []plan.DiskID{id}} }
	p := plan.Plan{Steps: []plan.Step{on(kindMkfs, "new"), on("osd-out", "old"), on(kindDrain, "old"), on("osd-stop", "old")}}
	for step, want := range [][2]bool{{true, false}, {true, true}, {true, true}, {false, true}, {false, false}} {
		if got := [2]bool{LeavesRunning(p, step, "old"), LeavesRunning(p, step, "new")}; got != want {
			t.Errorf("step %d: the old and the new OSD may start: %v", step, got)
		}
	}
}

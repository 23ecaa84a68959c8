package osd

import (
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// balancingNote is the consent to balancing in the stored plans of commit 59277f5e.
const balancingNote = "afterwards, the coordinators balance the data over all OSDs, without a further approval"

// IncludesBalancing reports whether the approval of a plan covers the balancing that follows it.
func IncludesBalancing(p plan.Plan) bool { return slices.Contains(p.Notes, balancingNote) }

// DescribeCancelled says what is in effect after the first steps of a plan, and what the user can do.
func DescribeCancelled(p plan.Plan, done int) string {
	finish := ": to finish, run `holdfast plan resume " + shell.Quote(string(p.ID)) + "`"
	undo := "; to undo it, run `holdfast plan abandon " + shell.Quote(string(p.ID)) + "`, and then "
	if done == 0 {
		return "nothing was changed"
	}
	for _, step := range slices.Backward(p.Steps[:min(done, len(p.Steps))]) {
		switch step.Kind {
		case kindMkfs:
			return "the OSD exists, and runs and takes data once it has started" + finish + undo + "`holdfast osd remove` with its ID"
		case "osd-register":
			return "the OSD is registered, but cannot take data" + finish + undo + "`holdfast osd remove` with its ID"
		case kindPurge:
			return "the old OSD is removed, which cannot be undone" + finish
		case "osd-out":
			return "the OSD is marked out, so its data keeps moving to the others" + finish + undo +
				"`ceph osd in " + shell.Quote(strings.TrimPrefix(p.Subject, Subject+" ")) + "`"
		}
	}
	return "the finished steps stay in effect" + finish
}

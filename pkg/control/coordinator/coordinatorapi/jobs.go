package coordinatorapi

import (
	"cmp"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// JobsOf describes the unfinished plans of a list for the status, the oldest first. It omits stages, and the proposals of everything but
// new OSDs. The function turns the arguments of a holdfast command into its text.
func JobsOf(list []*v1.Plan, command func(args ...string) string) (jobs []health.Job) {
	for _, m := range slices.SortedFunc(slices.Values(list), func(a, b *v1.Plan) int {
		return a.GetProposed().AsTime().Compare(b.GetProposed().AsTime())
	}) {
		at, err := StatusOf(m)
		phase := PhaseOf(m)
		if err != nil || at.IsStage || phase.Final() || phase == plan.Proposed && (!at.Expands || m.GetNode() != "") {
			continue
		}
		j := health.Job{Plan: m.GetId(), What: m.GetWhat(), Phase: phase, Stage: at.Progress.Stage, Done: at.Done, Total: at.Total}
		switch {
		case phase == plan.Proposed:
			j.Waits, j.Command = "it needs your approval", command("plan", "approve", j.Plan)
		case !phase.Moves():
			j.Waits, j.Command = cmp.Or(at.Error, at.Note), command("plan", "resume", j.Plan)
		case m.GetPausedBy() != "":
			j.Phase, j.Waits = plan.Paused, m.GetPausedWhy()
		default:
			j.Waits = cmp.Or(at.Note, at.Progress.Held)
		}
		if j.Phase.Moves() && j.Waits == "" {
			j.Rate, j.Left = at.Progress.Rate, at.Forecast
		}
		j.Text = j.String()
		jobs = append(jobs, j)
	}
	return jobs
}

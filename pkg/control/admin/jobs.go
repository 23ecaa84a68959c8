package admin

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// isCausedByJob reports whether a warning of Ceph only shows the progress of a plan: copies that the data has never had, or the flag that
// a plan sets while it changes the CRUSH map. The verdict still counts the copies that exist.
func (s Snapshot) isCausedByJob(c health.Check) bool {
	runs := func(stage plan.Stage) bool {
		return slices.ContainsFunc(s.Jobs, func(j health.Job) bool { return j.Runs() && j.Stage == stage })
	}
	switch c.Ceph {
	case "PG_DEGRADED":
		return runs(plan.AddsCopies) && !slices.ContainsFunc(s.OSDMap.OSDs, commands.OSD.Missing) && s.whyRecoveryIsTurnedOff() == ""
	case "OSDMAP_FLAGS":
		return c.Message == "norebalance flag(s) set" && runs(plan.Balances)
	default:
		return false
	}
}

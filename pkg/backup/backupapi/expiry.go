package backupapi

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// Preview returns the dry run that finds what a request would delete earlier than the present rules.
func (r ProtectRequest) Preview() ProtectRequest {
	r.DryRun, r.OnlyEarly = true, true
	return r
}

// EarlyWarnings describes all that new rules delete earlier than the present ones, with one line for the snapshots and one for each
// target. It returns nothing if they keep at least as much.
func EarlyWarnings(s statusapi.Surplus, now time.Time) (lines []string) {
	var targets []string
	for _, e := range s.Early {
		if !slices.Contains(targets, e.Target) {
			targets = append(targets, e.Target)
		}
	}
	for _, target := range targets {
		items := slices.DeleteFunc(slices.Clone(s.Early), func(e statusapi.EarlyExpiry) bool { return e.Target != target })
		slices.SortFunc(items, func(a, b statusapi.EarlyExpiry) int { return a.Time.Compare(b.Time) })
		what := plural.Count(len(items), "snapshot")
		if target != "" {
			what = plural.Count(len(items), "backup") + " on target " + target
		}
		var dates []string
		for _, e := range items {
			dates = append(dates, e.Time.Local().Format("2006-01-02 15:04"))
		}
		lines = append(lines, fmt.Sprintf("the new rule deletes %s that the present one would keep, %s (created on %s)", what,
			describeExpiry(items, now), plural.List(dates, maxListed)))
	}
	if s.BackupsError != "" {
		lines = append(lines, "it is unknown how many backups would expire: "+s.BackupsError)
	}
	return lines
}

// maxListed is more than a rule can keep of snapshots.
const maxListed = 100

func describeExpiry(items []statusapi.EarlyExpiry, now time.Time) string {
	last := slices.MaxFunc(items, func(a, b statusapi.EarlyExpiry) int { return a.Expires.Compare(b.Expires) }).Expires
	atOnce := len(slices.DeleteFunc(slices.Clone(items), func(e statusapi.EarlyExpiry) bool { return e.Expires.After(now) }))
	switch day := last.Local().Format(time.DateOnly); atOnce {
	case len(items):
		return "at once or with its next run"
	case 0:
		return "by " + day
	default:
		return fmt.Sprintf("%d at once or with its next run, and the rest by %s", atOnce, day)
	}
}

package admin

import (
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks members kubernetes

// VersionChecks names the members that hold the cluster version back. That is part of every upgrade, and so only a note, unless a member is
// too old to run beside this version.
func VersionChecks(s clusterversion.State, action string) []health.Check {
	if len(s.Behind) == 0 {
		return nil
	}
	check := health.Check{Code: string(codes.VersionsMixed), Severity: health.Info, Message: s.String(), Action: action}
	if slices.ContainsFunc(s.Behind, func(m clusterversion.Member) bool { return m.Version == clusterversion.TooOld }) {
		check.Severity = health.Warn
	}
	return []health.Check{check}
}

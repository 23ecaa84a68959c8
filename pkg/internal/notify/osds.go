package notify

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// daemonOf returns the daemon that one of the supervisor's checks is about, or "". The messages of these checks start with its name.
func daemonOf(c localapi.Check) string {
	if !slices.Contains([]codes.Code{codes.OSDDiskDead, codes.DaemonDown, codes.DaemonCrashloop}, codes.Code(c.Code)) {
		return ""
	}
	name, _, _ := strings.Cut(c.Message, " ")
	return name
}

// isEffectOfFailedOSD reports whether a check only describes an OSD that is down, or the copies that are missing because of it.
func (s Source) isEffectOfFailedOSD(c localapi.Check) bool {
	return s.FailedOSDs[daemonOf(c)] != "" || len(s.FailedOSDs) > 0 && c.Code == string(codes.DataDegraded)
}

// mergeOSDFailures returns the source's checks, with all checks about failed OSDs replaced by one HF-OSD-DOWN for each OSD. Ceph drops its
// own check when it marks a dead OSD out, so a problem that was announced lasts even without a check.
func (s Source) mergeOSDFailures(announced bool) []localapi.Check {
	var rest, related []localapi.Check
	for _, c := range s.Checks {
		if c.Severity != string(health.Info) && (s.isEffectOfFailedOSD(c) || len(s.FailedOSDs) > 0 && c.Code == string(codes.OSDDown)) {
			related = append(related, c)
		} else {
			rest = append(rest, c)
		}
	}
	isFailure := func(c localapi.Check) bool { return c.Code != string(codes.DataDegraded) }
	if !announced && !slices.ContainsFunc(related, isFailure) {
		return s.Checks
	}
	for _, name := range slices.Sorted(maps.Keys(s.FailedOSDs)) {
		rest = append(rest, describeFailure(name, s.FailedOSDs[name], related))
	}
	for _, c := range related {
		if !isFailure(c) {
			c.Code, c.Action = string(codes.OSDDown), ""
			rest = append(rest, c)
		}
	}
	return rest
}

// describeFailure returns the check for one failed OSD, with the most specific cause and advice that the related checks have.
func describeFailure(name, description string, related []localapi.Check) localapi.Check {
	merged := localapi.Check{Code: string(codes.OSDDown), Severity: string(health.Warn), Message: description}
	var own, general string
	for _, c := range related {
		switch {
		case c.Code == string(codes.OSDDown):
			merged.Severity = string(health.Worse(health.Level(merged.Severity), health.Level(c.Severity)))
			if !strings.HasSuffix(c.Action, string(codes.OSDDiskDead)) { // that advice refers to another OSD's check
				general = c.Action
			}
		case daemonOf(c) != name:
		case c.Code == string(codes.OSDDiskDead):
			merged.Message, own = c.Message, c.Action
		default:
			merged.Message, own = description+"; "+c.Message, c.Action
		}
	}
	merged.Action = cmp.Or(own, general)
	return merged
}

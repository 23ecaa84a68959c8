package notify

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members kubernetes

// daemonOf returns the daemon that one of the supervisor's checks is about, or "". The messages of these checks start with its name.
func daemonOf(c health.Check) string {
	if !slices.Contains([]codes.Code{codes.OSDDiskDead, codes.DaemonDown, codes.DaemonCrashloop}, codes.Code(c.Code)) {
		return ""
	}
	name, _, _ := strings.Cut(c.Message, " ")
	return name
}

// isEffectOfFailedOSD reports whether a check only describes an OSD that is down, or the copies that are missing because of it.
func (s Source) isEffectOfFailedOSD(c health.Check) bool {
	return s.FailedOSDs[daemonOf(c)] != "" || len(s.FailedOSDs) > 0 && isAboutMissingCopies(c)
}

// isAboutMissingCopies excludes the checks with the same code that report a recovery that is stuck.
func isAboutMissingCopies(c health.Check) bool {
	return c.Ceph == "PG_DEGRADED" || c.Ceph == "OBJECT_MISPLACED"
}

func isDeadDisk(c health.Check) bool { return c.Code == string(codes.OSDDiskDead) }

// aftermath is how long an OSD that is back may still cause checks: the supervisor counts the exits of ten minutes.
const aftermath = 11 * time.Minute

func (t *tracker) recordFailedOSDs(s Source) {
	if t.failedAt == nil {
		t.failedAt = map[string]time.Time{}
	}
	maps.DeleteFunc(t.failedAt, func(_ string, at time.Time) bool { return t.observedAt.Sub(at) > aftermath })
	for name := range s.FailedOSDs {
		if t.isOpen(s.Name, string(codes.OSDDown)) {
			t.failedAt[name] = t.observedAt
		}
	}
}

// isAftermath reports whether a check only remains from the announced failure of an OSD that has just come back.
func (t *tracker) isAftermath(c health.Check) bool {
	_, failed := t.failedAt[daemonOf(c)]
	return failed && c.Code == string(codes.DaemonCrashloop) || len(t.failedAt) > 0 && isAboutMissingCopies(c)
}

// mergeOSDFailures separates the checks about failed OSDs from the rest, and reduces them to one for each OSD, the dead disks first. Ceph
// drops its own check when it marks a dead OSD out, so a problem that was announced lasts even without a check.
func (s Source) mergeOSDFailures(announced bool) (rest, failures []health.Check) {
	var related []health.Check
	for _, c := range s.Checks {
		if c.Severity != health.Info && (s.isEffectOfFailedOSD(c) || len(s.FailedOSDs) > 0 && c.Code == string(codes.OSDDown)) {
			related = append(related, c)
		} else {
			rest = append(rest, c)
		}
	}
	isFailure := func(c health.Check) bool { return c.Code != string(codes.DataDegraded) }
	if !announced && !slices.ContainsFunc(related, isFailure) {
		return s.Checks, nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.FailedOSDs)) {
		failures = append(failures, describeFailure(name, s.FailedOSDs[name], related))
	}
	slices.SortStableFunc(failures, func(a, b health.Check) int { return strings.Compare(a.Code, b.Code) })
	for _, c := range related {
		if !isFailure(c) {
			c.Action = ""
			failures = append(failures, c)
		}
	}
	return rest, failures
}

// describeFailure returns the check for one failed OSD, with the most specific cause and advice that the related checks have.
func describeFailure(name, description string, related []health.Check) health.Check {
	merged := health.Check{Code: string(codes.OSDDown), Severity: health.Warn, Message: description, Subjects: []string{name}}
	var own, general string
	for _, c := range related {
		switch {
		case c.Code == string(codes.OSDDown):
			merged.Severity = health.Worse(merged.Severity, c.Severity)
			if !slices.ContainsFunc(related, isDeadDisk) { // the advice would refer to that disk's check
				general = c.Action
			}
		case daemonOf(c) != name:
		case isDeadDisk(c):
			merged.Code, merged.Message, own = c.Code, c.Message, c.Action
		default:
			merged.Message, own = description+"; "+c.Message, c.Action
		}
	}
	merged.Action = cmp.Or(own, general)
	return merged
}

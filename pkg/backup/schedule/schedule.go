// Package schedule decides which backups and tests of a repository are due, and which backups are late. Machines and Kubernetes describe
// their stored state to it. It reads and changes nothing.
package schedule

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
)

// State describes one repository, and the volumes that are backed up to it.
type State struct {
	Volumes []Volume
	// Tested is when a test has last passed, and TestFailure is set if a later one has not.
	Tested      time.Time
	TestFailure *retention.Failure
}

// Volume describes a volume's backups in the repository.
type Volume struct {
	Name string
	Rule retention.Rule
	At   retention.TimeOfDay
	// Offset is the time zone of the rule, in seconds east of UTC.
	Offset   int
	IsPaused bool
	// Since is when the rule was set. Last is the time of the last good backup, and Counted that of the last one that counts for the rule.
	Since, Last, Counted time.Time
	// Failure is set if the last attempt has failed.
	Failure  *retention.Failure
	IsTested bool
}

// Work is what is due.
type Work struct {
	// Backups has the names of the volumes. The one that has waited longest since its last attempt comes first, so that a failing volume
	// does not block the others.
	Backups []string
	// Test is due once a week, and after a volume's first backup, so that a mistake shows at once. With TestFirst, it must not wait for the
	// backups, which might never leave a gap.
	Test, TestFirst bool
}

// testDelay is how long a test that is due yields to backups.
const testDelay = 24 * time.Hour

// Next returns the work that is due.
func Next(s State, now time.Time) (w Work) {
	byAttempt := func(a, b Volume) int { return a.lastAttempt().Compare(b.lastAttempt()) }
	hasBackups, last := false, s.Tested
	w.Test = retention.Rule{Weekly: 1}.Due(s.Tested, now.UTC())
	for _, v := range slices.SortedStableFunc(slices.Values(s.Volumes), byAttempt) {
		if v.IsDue(now) {
			w.Backups = append(w.Backups, v.Name)
		}
		if !v.Last.IsZero() {
			hasBackups, w.Test = true, w.Test || !v.IsTested
			last = cmp.Or(last, v.Since)
		}
	}
	if f := s.TestFailure; f != nil {
		w.Test, last = f.MayRetry(now), f.Time
	}
	w.Test = w.Test && hasBackups
	w.TestFirst = w.Test && now.Sub(last) > testDelay
	return w
}

func (v Volume) lastAttempt() time.Time {
	if v.Failure != nil {
		return v.Failure.Time
	}
	return v.Last
}

// LacksPeriod reports whether the rule's current period has no backup yet.
func (v Volume) LacksPeriod(now time.Time) bool {
	return !v.IsPaused && v.Rule.Due(v.Counted, v.At.Shift(now.In(time.FixedZone("", v.Offset))))
}

// IsDue also reports a failed backup whose pause is over.
func (v Volume) IsDue(now time.Time) bool {
	if v.Failure != nil {
		return !v.IsPaused && v.Failure.MayRetry(now)
	}
	return v.LacksPeriod(now)
}

// IsLate reports whether the volume's backup is overdue.
func (v Volume) IsLate(now time.Time) bool {
	return !v.IsPaused && v.Rule.Late(WaitingSince(v.Last, v.Since, now), now)
}

// WaitingSince returns the time from which lateness is counted. A rule's start does not count if the clock was ahead then.
func WaitingSince(last, since, now time.Time) time.Time {
	if last.After(since) || !last.IsZero() && retention.InFuture(since, now) {
		return last
	}
	return since
}

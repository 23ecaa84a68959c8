package backups

import (
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

// testDelay is how long a test that is due yields to backups.
const testDelay = 24 * time.Hour

func mayRetry(f *v1alpha1.BackupFailure, isSlow bool, now time.Time) bool {
	return retention.Failure{Time: f.Time.Time, Count: max(f.Count, 1), IsSlow: isSlow}.MayRetry(now)
}

func optionsOf(spec v1alpha1.VolumeProtectionSpec) (options backup.Options) {
	if o := spec.BackupOptions; o != nil {
		options.At, _ = retention.ParseTimeOfDay(o.At) // the schema has checked it; "" is midnight
		options.Exclude = o.Exclude
		if o.BandwidthLimit != nil {
			options.BandwidthLimit = storage.Bytes(o.BandwidthLimit.Value())
		}
	}
	return options
}

// nextRun returns the action and the claims of the run that should start now, or nil. Requests come first, then backups, then the test.
// Among the backups, the one that has waited longest since its last attempt comes first, so a failing claim does not block the others.
func nextRun(p *v1alpha1.VolumeProtection, now time.Time) *v1alpha1.BackupRun {
	if p.Spec.Repository == nil {
		return nil
	}
	rule, request := RuleOf(p.Spec.Backups), p.Annotations[v1alpha1.BackupNow]
	isDamaged := p.Status.Repository.Damaged
	var backups []*v1alpha1.BackupRun
	for _, c := range slices.SortedStableFunc(slices.Values(p.Status.Claims), func(a, b v1alpha1.ProtectedClaim) int {
		return lastAttempt(a).Compare(lastAttempt(b))
	}) {
		if isStandby(c) {
			continue
		}
		due := !p.Spec.Suspend && rule.Due(timeOf(c.LastScheduledBackup), optionsOf(p.Spec).At.Shift(now))
		r := &v1alpha1.BackupRun{Action: backupjob.Backup, Claims: []string{c.Name}, Scheduled: due, Request: request}
		if request != "" && request != c.BackupRequest {
			r.Scheduled = false // it must not expire
			return r
		}
		if c.BackupFailure == nil && due || c.BackupFailure != nil && !p.Spec.Suspend && mayRetry(c.BackupFailure, isDamaged, now) {
			backups = append(backups, r)
		}
	}
	test, urgent := nextTest(p, now)
	if len(backups) > 0 && !urgent {
		return backups[0]
	}
	return test
}

func lastAttempt(c v1alpha1.ProtectedClaim) time.Time {
	if c.BackupFailure != nil {
		return c.BackupFailure.Time.Time
	}
	return timeOf(c.LastBackup)
}

// nextTest returns the test if it is due: once a week, and after a claim's first backup. An urgent test comes before the backups, which
// might otherwise never leave a gap.
func nextTest(p *v1alpha1.VolumeProtection, now time.Time) (test *v1alpha1.BackupRun, urgent bool) {
	repository, weekly := p.Status.Repository, retention.Rule{Weekly: 1}
	test = &v1alpha1.BackupRun{Action: backupjob.Test, Request: p.Annotations[v1alpha1.TestNow]}
	due, last := weekly.Due(timeOf(repository.LastTest), now), timeOf(repository.LastTest)
	for _, c := range p.Status.Claims {
		if c.LastBackupID != "" {
			test.Claims, due = append(test.Claims, c.Name), due || c.LastTest == nil
			if last.IsZero() {
				last = timeOf(c.ScheduledSince)
			}
		}
	}
	if f := repository.TestFailure; f != nil {
		due, last = mayRetry(f, true, now), f.Time.Time
	}
	switch {
	case len(test.Claims) == 0:
		return nil, false
	case test.Request != "" && test.Request != repository.TestRequest:
		return test, true
	case due && !p.Spec.Suspend:
		return test, now.Sub(last) > testDelay
	}
	return nil, false
}

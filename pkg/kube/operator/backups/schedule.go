package backups

import (
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/backup/schedule"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/kube/api/v1alpha1"
	"github.com/holdfast-storage/holdfast/pkg/kube/backupjob"
)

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

func failureOf(f *v1alpha1.BackupFailure, isSlow bool) *retention.Failure {
	if f == nil {
		return nil
	}
	return &retention.Failure{Time: f.Time.Time, Count: max(f.Count, 1), IsSlow: isSlow}
}

func scheduleOf(p *v1alpha1.VolumeProtection, c v1alpha1.ProtectedClaim) schedule.Volume {
	return schedule.Volume{
		Name: c.Name, Rule: RuleOf(p.Spec.Backups), At: optionsOf(p.Spec).At, IsPaused: p.Spec.Suspend || isStandby(c),
		Since: timeOf(c.ScheduledSince), Last: timeOf(c.LastBackup), Counted: timeOf(c.LastScheduledBackup),
		Failure: failureOf(c.BackupFailure, p.Status.Repository.Damaged), IsTested: c.LastTest != nil,
	}
}

// nextRun returns the action and the claims of the run that should start now, or nil. The user's requests come before the schedule.
func nextRun(p *v1alpha1.VolumeProtection, now time.Time) *v1alpha1.BackupRun {
	if p.Spec.Repository == nil {
		return nil
	}
	repository := p.Status.Repository
	state := schedule.State{Tested: timeOf(repository.LastTest), TestFailure: failureOf(repository.TestFailure, true)}
	next := &v1alpha1.BackupRun{Action: backupjob.Backup, Request: p.Annotations[v1alpha1.BackupNow]}
	test := &v1alpha1.BackupRun{Action: backupjob.Test, Request: p.Annotations[v1alpha1.TestNow]}
	for _, c := range p.Status.Claims {
		if next.Request != "" && next.Request != c.BackupRequest && !isStandby(c) {
			next.Claims = []string{c.Name} // it is not scheduled, and so does not expire
			return next
		}
		state.Volumes = append(state.Volumes, scheduleOf(p, c))
		if c.LastBackupID != "" {
			test.Claims = append(test.Claims, c.Name)
		}
	}
	switch due := schedule.Next(state, now); {
	case len(test.Claims) > 0 && (test.Request != "" && test.Request != repository.TestRequest ||
		!p.Spec.Suspend && due.Test && (due.TestFirst || len(due.Backups) == 0)):
		return test
	case len(due.Backups) == 0:
		return nil
	default:
		i := slices.IndexFunc(state.Volumes, func(v schedule.Volume) bool { return v.Name == due.Backups[0] })
		next.Claims, next.Scheduled = due.Backups[:1], state.Volumes[i].LacksPeriod(now)
		return next
	}
}

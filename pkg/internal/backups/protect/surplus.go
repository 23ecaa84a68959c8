package protect

import (
	"context"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/restic"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// countSurplusSnapshots counts the snapshots that are gone after the next run of v's rule. It changes nothing.
func (x *session) countSurplusSnapshots(ctx context.Context, v volumeState) (int, error) {
	existing, _, err := x.lookUpSnapshots(ctx, v)
	return v.surplusAmong(existing, x.Now()), err
}

func (v volumeState) surplusAmong(existing []scheduledSnapshot, now time.Time) int {
	if v.snapshotsNeedWork(now) { // only a run notices that the last snapshot was deleted
		v.Taken = existing
	}
	next := v.Snapshots.Next(v.lastSnapshot(), v.local(now))
	v.Taken = append(slices.Clone(existing), scheduledSnapshot{Time: next})
	return len(v.expiredSnapshots(next))
}

// countSurplusBackups records the number of backups that are gone after the next run of v's rule. It changes nothing.
func (x *session) countSurplusBackups(ctx context.Context, surplus *localapi.Surplus, volume backup.Volume, v volumeState) {
	if v.Target == "" {
		surplus.Backups = new(0)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var found []backup.Backup
	t, err := x.findTarget(ctx, v.Target)
	if err == nil {
		err = x.peek(ctx, t, func(repo restic.Repository) (err error) {
			found, err = backup.List(ctx, repo)
			return err
		})
	}
	next := v.local(x.Now())
	if !v.backupDue(next) {
		next = v.local(v.Backups.Next(v.History[v.Target].Last, v.Options.At.Shift(next)))
	}
	count := backup.CountSurplus(append(found, backup.Backup{Time: next, Volume: volume, Scheduled: true}), volume, next)
	if surplus.BackupsError = errorText(err); err == nil || count > 0 {
		surplus.Backups = &count
	}
}

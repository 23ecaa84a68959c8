package protect

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/restic"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// countSurplusSnapshots counts the snapshots that are gone after the next run of v's rule. It changes nothing.
func (x *session) countSurplusSnapshots(ctx context.Context, v volumeState) (count int, err error) {
	if v.Taken, _, err = x.lookUpSnapshots(ctx, v); err != nil {
		return 0, err
	}
	next := v.Snapshots.Next(v.lastSnapshot(), v.local(x.Now()))
	v.Taken = append(v.Taken, scheduledSnapshot{Time: next})
	return len(v.expiredSnapshots(next)), nil
}

// countSurplusBackups adds to a row the number of backups that are gone after the next run of v's rule. It changes nothing.
func (x *session) countSurplusBackups(ctx context.Context, row *localapi.Protected, volume backup.Volume, v volumeState) {
	if v.Target == "" || row.AppendOnly {
		row.Surplus.Backups = new(0)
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
	if row.Surplus.BackupsError = errorText(err); err == nil || count > 0 {
		row.Surplus.Backups = &count
	}
}

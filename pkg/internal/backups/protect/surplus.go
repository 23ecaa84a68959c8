package protect

import (
	"context"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/restic"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
)

// surplusOf counts what the rules of v would delete with their first run. It changes nothing, and opens the target only if the request
// concerns backups.
func (x *session) surplusOf(ctx context.Context, r backupapi.ProtectRequest, volume backup.Volume, v volumeState) *localapi.Surplus {
	now := x.Now()
	if v.Snapshots.Due(v.lastSnapshot(), v.local(now)) {
		v.Taken = append(slices.Clone(v.Taken), scheduledSnapshot{Time: now})
	}
	surplus := &localapi.Surplus{Snapshots: len(v.expiredSnapshots(now))}
	if v.Target == "" || r.Backups == nil && r.Target == "" {
		return surplus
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
	if v.backupDue(now) {
		found = append(found, backup.Backup{Time: now, Volume: volume, Scheduled: true})
	}
	surplus.Backups, surplus.BackupsError = backup.CountSurplus(found, volume, v.local(now)), errorText(err)
	return surplus
}

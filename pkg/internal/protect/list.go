package protect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/peer"
)

// list returns the matching backups, oldest first. If a target cannot be read, it returns those of the others with the error.
func (x *session) list(ctx context.Context, q backupapi.Query) (list []backupapi.Backup, err error) {
	targets, err := x.targets(ctx)
	if err == nil && (q.Target != "" || len(targets) == 0) {
		var t target
		t, err = x.findTarget(ctx, q.Target)
		targets = []target{t}
	}
	if err != nil {
		return nil, err
	}
	list = []backupapi.Backup{}
	for _, t := range targets {
		var found []backup.Backup
		repo, failed := x.open(ctx, t)
		if failed == nil {
			found, failed = backup.List(ctx, repo)
		}
		for _, b := range found {
			if q.Matches(b) {
				list = append(list, backupapi.Backup{Backup: b, Target: t.Name, OtherCluster: b.Volume.Cluster != x.FSID})
			}
		}
		err = errors.Join(err, failed)
	}
	slices.SortStableFunc(list, func(a, b backupapi.Backup) int { return a.Time.Compare(b.Time) })
	return list, err
}

// deleteBackup deletes one backup, and frees its space.
func (x *session) deleteBackup(ctx context.Context, q backupapi.Query) (none peer.None, err error) {
	t, err := x.findTarget(ctx, q.Target)
	if err != nil {
		return none, err
	}
	return none, x.awaitTarget(ctx, t, func(ctx context.Context) error {
		repo, err := x.openHeld(ctx, t)
		if err != nil {
			return err
		}
		all, err := backup.List(ctx, repo)
		i := slices.IndexFunc(all, func(b backup.Backup) bool { return b.ID == q.ID })
		if i < 0 {
			return cmp.Or(err, fault.New(fault.NotFound, "target %s has no backup %s", t.Name, q.ID))
		}
		doomed := all[i]
		if err := x.forgetBackup(ctx, t, doomed, slices.Delete(all, i, i+1)); err != nil {
			return err
		}
		if err := repo.Forget(ctx, doomed.ID); errors.Is(err, fault.Exhausted) {
			return fmt.Errorf("%w; restic needs some space even to delete: free or add 10 MiB on the target, and repeat the command", err)
		} else if err != nil {
			return err
		}
		if state, err := x.view(ctx); err != nil || state.restores() {
			x.say("the space is freed after the restore that is running")
			return x.editTarget(ctx, t.Name, func(s *targetState) { s.NeedsPrune = true })
		}
		return x.prune(ctx, t)
	})
}

// forgetBackup makes the status stop reporting a backup that is about to be deleted.
func (x *session) forgetBackup(ctx context.Context, t target, doomed backup.Backup, others []backup.Backup) error {
	v, err := load[volumeState](ctx, x.store, volumeKey(doomed.Volume.Type, doomed.Volume.Name))
	if err != nil || !x.wrote(doomed, v) || !v.History[t.Name].Last.Equal(doomed.Time) {
		return err
	}
	others = slices.DeleteFunc(others, func(b backup.Backup) bool { return !x.wrote(b, v) || b.Volume.Lineage != v.ID })
	return x.editVolume(ctx, v, func(v *volumeState) {
		v.record(t.Name, func(h *history) {
			*h = history{Error: h.Error, Failed: h.Failed, Formatted: h.Formatted}
			for _, b := range (backup.Selector{}).Newest(others, x.Now()) {
				h.Last = b.Time
			}
		})
	})
}

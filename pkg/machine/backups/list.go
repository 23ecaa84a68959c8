package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// list returns the matching backups, oldest first. If a target cannot be read or is damaged, it returns the readable ones with the error.
func (x repositories) list(ctx context.Context, q backupapi.Query) ([]backupapi.Backup, error) {
	found, err := x.listReadable(ctx, q)
	return found.backups, errors.Join(err, found.damage)
}

// listing has the backups that can be read.
type listing struct {
	backups []backupapi.Backup
	damage  error // of the targets that could be listed in part
}

// listReadable returns an error for the targets that cannot be listed at all.
func (x repositories) listReadable(ctx context.Context, q backupapi.Query) (list listing, err error) {
	targets, err := x.targets(ctx)
	if err == nil && (q.Target != "" || len(targets) == 0) {
		var t target
		t, err = x.findTarget(ctx, q.Target)
		targets = []target{t}
	}
	if err != nil {
		return list, err
	}
	list.backups = []backupapi.Backup{}
	byTarget, failures := make([][]backup.Backup, len(targets)), make([]error, len(targets))
	var listings sync.WaitGroup
	for i, t := range targets { // hung targets cost one timeout together
		listings.Go(func() { byTarget[i], failures[i] = x.backupsOn(ctx, t) })
	}
	listings.Wait()
	for i, t := range targets {
		found, failed := byTarget[i], failures[i]
		for _, b := range found {
			if q.Matches(b) && strings.HasPrefix(b.Volume.Cluster, q.Cluster) {
				list.backups = append(list.backups, backupapi.Backup{Backup: b, Target: t.Name, OtherCluster: b.Volume.Cluster != x.FSID})
			}
		}
		if errors.Is(failed, restic.ErrDamaged) {
			list.damage = errors.Join(list.damage, failed)
		} else {
			err = errors.Join(err, failed)
		}
	}
	slices.SortStableFunc(list.backups, func(a, b backupapi.Backup) int { return a.Time.Compare(b.Time) })
	return list, err
}

// backupsOn also reports damage if the target lacks a backup that the status reports as good.
func (x repositories) backupsOn(ctx context.Context, t target) (found []backup.Backup, err error) {
	err = x.use(ctx, t, func(repo restic.Repository) (err error) {
		for range 2 { // another command may delete the backup between the two reads
			var state view
			if state, err = x.view(ctx); err != nil {
				return err
			}
			if found, err = backup.List(ctx, repo); err != nil {
				break
			}
			if err = x.requireLast(found, t, state.volumes); err == nil {
				return nil
			}
		}
		return fmt.Errorf("list the backups on target %s: %w", t.Name, err)
	})
	return found, err
}

// deleteBackup deletes one backup, and frees its space.
func (x repositories) deleteBackup(ctx context.Context, q backupapi.Query) (none jsonrpc.None, err error) {
	t, err := x.findTarget(ctx, q.Target)
	if err != nil {
		return none, err
	}
	return none, x.awaitTarget(ctx, t, func(ctx context.Context) error {
		if err := x.useHeld(ctx, t, func(repo restic.Repository) error { return x.deleteFrom(ctx, t, repo, q.ID) }); err != nil {
			return err
		}
		switch state, err := x.view(ctx); {
		case state.states[t.Name].Damaged: // restic refuses to prune
			x.say("the target is damaged, so the space is freed after a test has passed")
		case err != nil || state.restores():
			x.say("the space is freed after the restore that is running")
		default:
			if err := x.prune(ctx, t); err != nil {
				return fmt.Errorf("the backup was deleted, but its space was not freed: %w", err)
			}
			return nil
		}
		return x.editTarget(ctx, t.Name, func(s *targetState) { s.NeedsPrune = true })
	})
}

func (x repositories) deleteFrom(ctx context.Context, t target, repo restic.Repository, id string) error {
	all, err := backup.List(ctx, repo)
	i := slices.IndexFunc(all, func(b backup.Backup) bool { return id != "" && b.HasID(id) })
	if i < 0 {
		return cmp.Or(err, fault.New(fault.NotFound, "target %s has no backup %s", t.Name, id))
	}
	doomed := all[i]
	undo, err := x.forgetBackup(ctx, t, doomed, slices.Delete(all, i, i+1))
	if err != nil {
		return err
	}
	switch err = backup.Delete(ctx, repo, doomed); {
	case errors.Is(err, restic.ErrAppendOnly):
		return errors.Join(fmt.Errorf("target %s is append-only: %w. Run `restic forget --prune %s` on the server", t.Name, err,
			shell.Quote(doomed.ShortID())), undo())
	case errors.Is(err, fault.Exhausted):
		return errors.Join(
			fmt.Errorf("%w; restic needs some space even to delete: free or add 10 MiB on the target, and repeat the command", err), undo())
	}
	return err
}

// forgetBackup makes the status stop reporting a backup that is about to be deleted. Call undo if the backup is known to remain.
func (x repositories) forgetBackup(
	ctx context.Context, t target, doomed backup.Backup, others []backup.Backup,
) (undo func() error, err error) {
	v, err := load[volumeState](ctx, x.store, volumeKey(doomed.Volume.Type, doomed.Volume.Name))
	before := v.History[t.Name]
	set := func(next history) error {
		return x.editVolume(ctx, v, func(v *volumeState) { v.record(t.Name, func(h *history) { *h = next }) })
	}
	if err == nil && before.Last.IsZero() && before.Earlier.Equal(doomed.Time) {
		after := before
		after.Earlier = time.Time{}
		for _, b := range (backup.Selector{Name: v.Name, Type: v.Type}).Newest(others, x.Now()) {
			after.Earlier = b.Time
		}
		return func() error { return set(before) }, set(after)
	}
	if err != nil || !x.wrote(doomed, v) || !before.Last.Equal(doomed.Time) {
		return func() error { return nil }, err
	}
	after := history{Error: before.Error, Failed: before.Failed, Formatted: before.Formatted}
	after.Kept.Released = "the last backup was deleted" // its snapshot is freed with the target's lease
	others = slices.DeleteFunc(others, func(b backup.Backup) bool { return !x.wrote(b, v) || b.Volume.Lineage != v.ID })
	for _, b := range (backup.Selector{}).Newest(others, x.Now()) {
		after.Last, after.Emptied = b.Time, b.LastWithFiles(others) != nil
		after.Wiped = after.Emptied && before.Wiped
	}
	return func() error { return set(before) }, set(after)
}

package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// ruleChange is a volume's state before and after a request. This file finds what the change deletes, and changes nothing.
type ruleChange struct {
	old, next volumeState
	volume    backup.Volume // with the new rules
}

func (x scheduler) findSurplus(ctx context.Context, c ruleChange, all view, request backupapi.ProtectRequest) (*statusapi.Surplus, error) {
	existing, _, err := x.lookUpSnapshots(ctx, c.next)
	early := append([]statusapi.EarlyExpiry{}, c.earlySnapshots(existing, x.Now())...)
	surplus := &statusapi.Surplus{Snapshots: c.next.surplusAmong(existing, x.Now()), Early: early}
	if !request.ChangesBackupExpiry() {
		return surplus, err
	}
	if c.next.Target == "" {
		surplus.Backups = new(0)
	}
	var unread []error
	for _, t := range all.targets {
		isCounted := t.Name == c.next.Target && !request.OnlyEarly
		if !c.next.isScheduledTo(t) || !isCounted && !c.mayShortenBackups(t) {
			continue
		}
		found, failed := x.peekBackups(ctx, t)
		surplus.Early, unread = append(surplus.Early, c.earlyBackups(t, found, x.Now())...), append(unread, failed)
		next := c.next.local(firstTime(x.Now(), func(at time.Time) bool { return c.next.on(t.Name).IsDue(at) }))
		count := backup.CountSurplus(append(found, backup.Backup{Time: next, Volume: c.volume, Scheduled: true}), c.volume, next)
		if isCounted && (failed == nil || count > 0) {
			surplus.Backups = &count
		}
	}
	surplus.BackupsError = errorText(errors.Join(unread...))
	return surplus, err
}

func (x scheduler) peekBackups(ctx context.Context, t target) (found []backup.Backup, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if t.Removable && x.reaches(t) && !x.repositories.isConnected(ctx, t) {
		return nil, fmt.Errorf("target %s is not connected, and gets the new rule when it returns", t.Name)
	}
	err = x.repositories.peek(ctx, t, func(repo restic.Repository) (err error) {
		found, err = backup.List(ctx, repo)
		return err
	})
	return found, err
}

// firstTime returns the first hour from now on in which one of the scheduler's conditions holds. No period is longer than a year.
func firstTime(now time.Time, holds func(time.Time) bool) time.Time {
	for end := now.AddDate(1, 0, 2); now.Before(end) && !holds(now); {
		now = now.Add(time.Hour)
	}
	return now
}

// surplusAmong counts the snapshots that are gone after the next one has been taken.
func (v volumeState) surplusAmong(existing []scheduledSnapshot, now time.Time) int {
	if v.Snapshots.IsZero() {
		return 0
	}
	run := firstTime(now, v.snapshotsNeedWork) // only a run notices that the last snapshot was deleted
	v.Taken = slices.Clone(existing)
	next := firstTime(run, v.snapshotDue)
	v.Taken = append(v.Taken, scheduledSnapshot{Time: next})
	return len(v.expiredSnapshots(next))
}

func (c ruleChange) earlySnapshots(existing []scheduledSnapshot, now time.Time) []statusapi.EarlyExpiry {
	var items []statusapi.EarlyExpiry
	for _, s := range existing {
		items = append(items, statusapi.EarlyExpiry{Name: s.Name, Time: s.Time})
	}
	return expiringEarly(items, c.old.Snapshots, c.next.Snapshots, c.next.local(now), c.next.local(now))
}

// oldBackupRule is zero if nothing expires on the target at present.
func (c ruleChange) oldBackupRule(t target) retention.Rule {
	if !c.old.isScheduledTo(t) {
		return retention.Rule{}
	}
	return c.old.Backups
}

func (c ruleChange) mayShortenBackups(t target) bool {
	hasBackups := t.HadBackups || !c.next.History[t.Name].Last.IsZero()
	return hasBackups && (!c.next.Backups.Covers(c.oldBackupRule(t)) || c.old.Options.At != c.next.Options.At)
}

func (c ruleChange) earlyBackups(t target, found []backup.Backup, now time.Time) []statusapi.EarlyExpiry {
	var items []statusapi.EarlyExpiry
	for _, b := range backup.ScheduledOf(found, c.volume) {
		if !b.Empty { // it has nothing to lose, and takes no place from the others
			items = append(items, statusapi.EarlyExpiry{Name: b.ShortID(), Target: t.Name, Time: b.Time})
		}
	}
	now = c.next.local(now)
	return expiringEarly(items, c.oldBackupRule(t), c.next.Backups, c.old.Options.At.Shift(now), c.next.Options.At.Shift(now))
}

// expiringEarly returns the items that the new rule keeps for a shorter time. Each rule has the present time in the zone of its periods.
func expiringEarly(items []statusapi.EarlyExpiry, old, next retention.Rule, oldNow, nextNow time.Time) []statusapi.EarlyExpiry {
	var times []time.Time
	for _, item := range items {
		times = append(times, item.Time)
	}
	var shift time.Duration // another time of day moves all periods a little
	if oldNow.Format(time.RFC3339) != nextNow.Format(time.RFC3339) {
		shift = 24 * time.Hour
	}
	early, before := []statusapi.EarlyExpiry{}, retention.Expiries(old, times, oldNow)
	for i, at := range retention.Expiries(next, times, nextNow) {
		if !at.IsZero() && (before[i].IsZero() || before[i].Sub(at) > shift) {
			items[i].Expires, items[i].InsteadOf = at.UTC(), before[i].UTC()
			early = append(early, items[i])
		}
	}
	return early
}

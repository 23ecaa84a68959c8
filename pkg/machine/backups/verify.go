package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
)

//holdfast:checks one-machine members

// test reads a part of a target's data, and restores the sample files of each volume's newest backup. The caller holds the lease.
func (x saver) test(ctx context.Context, t target, full bool, limit time.Duration) (result backupapi.Tested, err error) {
	result.Target = t.Name
	now := x.Now().UTC()
	all, err := x.view(ctx)
	if err != nil {
		return result, err
	}
	var outcome backup.Tested
	var failure error
	err = x.repositories.useHeld(ctx, t, func(repo restic.Repository) error {
		examining, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		outcome, failure = backup.Test(examining, repo, backup.TestRequest{
			Full: full || all.states[t.Name].Damaged, Progress: x.progress,
			Choose: func(list []backup.Backup) ([]backup.Backup, error) { return x.chooseTested(list, t, all.volumes) },
		})
		return nil
	})
	if err != nil {
		return result, errors.Join(err, x.editTarget(ctx, t.Name, func(s *targetState) { s.TestTried = now }))
	}
	if ctx.Err() != nil {
		return result, context.Cause(ctx)
	}
	result.Percent, result.Volumes, result.Files = outcome.Percent, outcome.Backups, outcome.Files
	var damaged bool
	saved := x.editTarget(ctx, t.Name, func(s *targetState) {
		s.recordTest(failure, result.Percent, now, x.Now().UTC())
		damaged = s.Damaged
	})
	if failure == nil && damaged {
		failure = fmt.Errorf("another command has failed meanwhile: %w", restic.ErrDamaged)
	}
	if failure != nil {
		return result, errors.Join(
			fmt.Errorf("the test has failed: %w; see `%s`", failure, x.Command("explain", string(codes.BackupTestFailed))), saved)
	}
	errs := []error{saved}
	for _, v := range all.volumes {
		if !v.History[t.Name].Last.IsZero() {
			errs = append(errs, x.editVolume(ctx, v, func(v *volumeState) { v.record(t.Name, func(h *history) { h.Tested = now }) }))
		}
	}
	return result, errors.Join(errs...)
}

// recordTest counts the pause after a failed test from its end, so that backups can run between tests that reach their time limit.
func (s *targetState) recordTest(err error, percent int, start, end time.Time) {
	if s.Damaged = backup.StaysDamaged(s.Damaged, errors.Is(err, restic.ErrDamaged), err == nil && percent == 100); err == nil && s.Damaged {
		return // another command has found the damage during the test
	}
	s.TestError, s.TestTried = errorText(err), end
	if err == nil {
		s.TestTried, s.Tested = start, start
	}
}

// chooseTested returns each volume's newest backup. It fails if the repository lacks a backup that the status reports as good.
func (x saver) chooseTested(all []backup.Backup, t target, volumes []volumeState) ([]backup.Backup, error) {
	chosen := backup.Selector{}.Newest(all, x.Now())
	for _, v := range volumes {
		last := v.History[t.Name].Last
		i := slices.IndexFunc(all, func(b backup.Backup) bool { return x.wrote(b, v) && b.Time.Equal(last) })
		if i >= 0 && !slices.ContainsFunc(chosen, func(b backup.Backup) bool { return b.ID == all[i].ID }) {
			chosen = append(chosen, all[i])
		}
	}
	return chosen, x.requireLast(all, t, volumes)
}

func (m *machine) requireLast(all []backup.Backup, t target, volumes []volumeState) (err error) {
	for _, v := range volumes {
		err = cmp.Or(err, backup.Require(all, m.identityOf(v), v.History[t.Name].Last))
	}
	return err
}

func (m *machine) identityOf(v volumeState) backup.Volume {
	return backup.Volume{Cluster: m.FSID, Name: v.Name, Type: v.Type}
}

func (m *machine) wrote(b backup.Backup, v volumeState) bool { return b.Volume.Same(m.identityOf(v)) }

func (x saver) testByHand(ctx context.Context, request backupapi.TestRequest) (result backupapi.Tested, err error) {
	t, err := x.repositories.findTarget(ctx, request.Target)
	if err != nil {
		return result, err
	}
	err = x.repositories.awaitTarget(ctx, t, func(ctx context.Context) (err error) {
		result, err = x.test(ctx, t, request.Full || request.EachBackup, math.MaxInt64) // the user can interrupt it
		if request.EachBackup && errors.Is(err, restic.ErrDamaged) {
			err = errors.Join(err, x.repositories.useHeld(ctx, t, func(repo restic.Repository) error { return x.nameUnrestorable(ctx, repo) }))
		}
		return err
	})
	return result, err
}

// nameUnrestorable returns an error that lists the backups with damaged data.
func (x saver) nameUnrestorable(ctx context.Context, repo restic.Repository) error {
	damaged, err := backup.Unrestorable(ctx, repo, x.progress)
	if len(damaged) == 0 {
		return cmp.Or(err, errors.New("each backup that can be listed can also be restored"))
	}
	var lines strings.Builder
	for _, b := range damaged {
		fmt.Fprintf(&lines, "\n  %s  %s  %s", b.ShortID(), b.Time.Local().Format("2006-01-02 15:04 MST"), backup.Printable(b.Volume.Name))
	}
	return errors.Join(fmt.Errorf("these backups cannot be restored whole:%s", lines.String()), err)
}

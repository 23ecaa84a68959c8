package protect

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/obs/codes"
)

// test reads a part of a target's data, and restores the sample files of each volume's newest backup. The caller holds the lease.
func (x *session) test(ctx context.Context, t target, percent int, limit time.Duration) (result backupapi.Tested, err error) {
	result = backupapi.Tested{Target: t.Name, Percent: percent}
	now := x.Now().UTC()
	repo, err := x.openHeld(ctx, t)
	if err != nil {
		return result, errors.Join(err, x.editTarget(ctx, t.Name, func(s *targetState) { s.recordUnopened(err, now) }))
	}
	all, err := x.view(ctx)
	if err != nil {
		return result, err
	}
	examining, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tested, err := x.examine(examining, t, repo, all.volumes, &result)
	if err == nil && percent < 100 && all.states[t.Name].Damaged { // another random part would probably miss the damage
		x.say("reading all data, because damage was found earlier")
		result.Percent, err = 100, repo.Check(examining, 100)
	}
	if ctx.Err() != nil {
		return result, context.Cause(ctx)
	}
	var damaged bool
	saved := x.editTarget(ctx, t.Name, func(s *targetState) {
		s.recordTest(err, result.Percent, now, x.Now().UTC())
		damaged = s.Damaged
	})
	if err == nil && damaged {
		err = fmt.Errorf("a restore has failed meanwhile: %w", restic.ErrDamaged)
	}
	if err != nil {
		return result, errors.Join(
			fmt.Errorf("the test has failed: %w; see `%s`", err, x.Command("explain", string(codes.BackupTestFailed))), saved)
	}
	errs := []error{saved}
	for _, v := range tested {
		errs = append(errs, x.editVolume(ctx, v, func(v *volumeState) { v.record(t.Name, func(h *history) { h.Tested = now }) }))
	}
	return result, errors.Join(errs...)
}

// recordTest counts the pause after a failed test from its end, so that backups can run between tests that reach their time limit.
func (s *targetState) recordTest(err error, percent int, start, end time.Time) {
	if err == nil && s.Damaged && percent < 100 { // a restore has found the damage during the test
		return
	}
	s.TestError, s.OpenError = errorText(err), ""
	if err == nil {
		s.TestTried, s.Tested, s.Damaged = start, start, false
		return
	}
	s.TestTried, s.Damaged = end, s.Damaged || errors.Is(err, restic.ErrDamaged)
}

// recordUnopened records a test that could not open the repository. The backups may be intact, as on a disk that is unplugged, so this
// only becomes a problem when the test is overdue by a day.
func (s *targetState) recordUnopened(err error, now time.Time) {
	if s.TestTried = now; !s.Tested.IsZero() && elapsed(s.Tested, now, testInterval+failedTestInterval) {
		s.OpenError = "the weekly test is overdue: " + errorText(err)
	}
}

// examine returns the volumes whose backups have passed. It also fails if the repository lacks a backup that the status reports as good.
func (x *session) examine(
	ctx context.Context, t target, repo restic.Repository, volumes []volumeState, result *backupapi.Tested,
) (tested []volumeState, err error) {
	x.say("checking the repository, and reading %d %% of its data", result.Percent)
	if err := repo.Check(ctx, result.Percent); err != nil {
		return nil, err
	}
	all, err := backup.List(ctx, repo)
	if err != nil {
		return nil, err
	}
	chosen := backup.Selector{}.Newest(all, x.Now())
	for _, v := range volumes {
		h := v.History[t.Name]
		if h.Last.IsZero() {
			continue
		}
		i := slices.IndexFunc(all, func(b backup.Backup) bool { return x.wrote(b, v) && b.Time.Equal(h.Last) })
		if i < 0 {
			return nil, fault.New(fault.Precondition, "the last backup of volume %s has disappeared from the repository", v.Name)
		}
		if tested = append(tested, v); !slices.ContainsFunc(chosen, func(b backup.Backup) bool { return b.ID == all[i].ID }) {
			chosen = append(chosen, all[i])
		}
	}
	for _, b := range chosen {
		x.say("%s: restoring sample files", b.Volume.Name)
		files, err := backup.TestSamples(ctx, repo, b)
		if err != nil {
			return nil, fmt.Errorf("volume %s: %w", b.Volume.Name, err)
		}
		result.Volumes, result.Files = result.Volumes+1, result.Files+files
	}
	return tested, nil
}

func (s *Service) wrote(b backup.Backup, v volumeState) bool {
	return b.Volume.Same(backup.Volume{Cluster: s.FSID, Name: v.Name, Type: v.Type})
}

func (x *session) testByHand(ctx context.Context, request backupapi.TestRequest) (result backupapi.Tested, err error) {
	t, err := x.findTarget(ctx, request.Target)
	if err != nil {
		return result, err
	}
	percent := backup.CheckedPercent
	if request.Full {
		percent = 100
	}
	err = x.awaitTarget(ctx, t, func(ctx context.Context) (err error) {
		result, err = x.test(ctx, t, percent, math.MaxInt64) // the user can interrupt it
		return err
	})
	return result, err
}

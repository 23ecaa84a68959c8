package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// CheckedPercent is the part of a repository's data that a scheduled test reads.
const CheckedPercent = 5

// TestRequest describes the test of a repository.
type TestRequest struct {
	// Full reads all data. Set it after damage was found, because another random part would probably miss the damage.
	Full bool
	// Choose returns the backups whose samples are restored. It returns restic.ErrDamaged if the list lacks a backup.
	Choose   func([]Backup) ([]Backup, error)
	Progress func(string)
}

// Tested is the result of a test.
type Tested struct {
	Percent        int // of the data that was read
	Backups, Files int // whose samples were compared
	// AppendOnly is set if the repository refused deletions when the last backup was saved.
	AppendOnly bool
}

// Test checks a repository, and compares the samples of some backups with the snapshots from which they were made.
func Test(ctx context.Context, repo restic.Repository, request TestRequest) (result Tested, err error) {
	result.Percent = CheckedPercent
	if request.Full {
		result.Percent = 100
	}
	request.Progress(fmt.Sprintf("checking the repository, and reading %d %% of its data", result.Percent))
	if err := repo.Check(ctx, result.Percent); err != nil {
		return result, err
	}
	c, err := load(ctx, repo)
	if err != nil {
		return result, err
	}
	chosen, err := request.Choose(c.backups)
	if err != nil {
		return result, err
	}
	for _, b := range chosen {
		request.Progress(b.Volume.Name + ": restoring sample files")
		if err := testSamples(ctx, repo, b); errors.Is(err, restic.ErrGone) { // another cluster's backup has expired
			continue
		} else if err != nil {
			return result, fmt.Errorf("%s: %w", b.Volume.Subject(), err)
		}
		result.Backups, result.Files = result.Backups+1, result.Files+len(b.samples)
	}
	result.AppendOnly = c.refusesDeletions()
	c.catchUp(ctx, repo)
	return result, nil
}

// Unrestorable reads each backup back, and returns those that have damaged data. That takes as long as restoring all of them.
func Unrestorable(ctx context.Context, repo restic.Repository, progress func(string)) (damaged []Backup, err error) {
	list, err := List(ctx, repo)
	if err != nil && !errors.Is(err, restic.ErrDamaged) {
		return nil, err
	}
	for i, b := range list {
		progress(fmt.Sprintf("reading backup %d of %d", i+1, len(list)))
		switch err := repo.WithoutCache().Dump(ctx, b.ID, "/", io.Discard); {
		case errors.Is(err, restic.ErrDamaged):
			damaged = append(damaged, b)
		case err != nil && !errors.Is(err, restic.ErrGone):
			return damaged, fmt.Errorf("read backup %s: %w", b.ShortID(), err)
		}
	}
	return damaged, nil
}

// StaysDamaged reports whether a repository counts as damaged after a test. Only a test that has read all data clears that state.
func StaysDamaged(before, found, passedInFull bool) bool { return found || before && !passedInFull }

// Prune frees the space of deleted backups, unless another process uses the repository. It reports whether it has run.
func Prune(ctx context.Context, repo restic.Repository) (ran bool, err error) {
	if err = repo.WithoutWaiting().Prune(ctx); errors.Is(err, fault.Busy) {
		return false, nil
	}
	return true, err
}

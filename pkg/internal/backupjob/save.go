package backupjob

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/internal/retention"
)

func (j *job) save(ctx context.Context) (err error) {
	b, source := j.Backup, j.path(VolumeDir)
	if b.Volume.Raw {
		source = j.path(Device)
		if b.Volume.Bytes, err = backup.DeviceSize(source); err != nil { // it may differ from the claim's capacity
			return err
		}
	} else if b.Volume.Type == backup.TypeRBD {
		b.Volume.Filesystem = backup.FilesystemOf(j.path(VolumeDir, backup.DataDir))
	}
	if j.KeepAll {
		b.Keep = func() retention.Rule { return retention.Rule{} }
	}
	result, err := backup.Save(ctx, j.repo, b, source, j.logProgress)
	if errors.Is(err, restic.ErrUnreadable) && os.Geteuid() != 0 {
		return fmt.Errorf("as user %d (spec.job.runAs), %w", os.Geteuid(), err)
	}
	if result.ID == "" {
		return err
	}
	if err != nil {
		j.report.Message = "expired backups could not be removed: " + err.Error()
	}
	j.report.ID, j.report.Files, j.report.Unchanged, j.report.Emptied = result.ID, result.Files, result.Unchanged, result.Emptied
	j.log.Info("backup is complete", "id", result.ShortID(), "files", result.Files, "added", result.Added.String())
	return nil
}

// test restores samples of the given backups and checks the repository. It prunes only a repository that has passed.
func (j *job) test(ctx context.Context) error {
	list, err := backup.List(ctx, j.repo)
	if err != nil {
		return err
	}
	for _, claim := range slices.Sorted(maps.Keys(j.Tested)) {
		i := slices.IndexFunc(list, func(b backup.Backup) bool { return b.ID == j.Tested[claim] })
		if i < 0 {
			return fault.New(fault.NotFound, "the last backup of the claim %s, %.8s, is missing from the repository", claim, j.Tested[claim])
		}
		if _, err := backup.TestSamples(ctx, j.repo, list[i]); err != nil {
			return fmt.Errorf("test the backup of the claim %s: %w", claim, err)
		}
	}
	percent := backup.CheckedPercent
	if j.Full {
		percent = 100
	}
	if err := j.repo.Check(ctx, percent); err != nil {
		return err
	}
	j.report.Passed = true
	if err := j.repo.Prune(ctx); err != nil {
		return fmt.Errorf("the test passed, but the space of expired backups was not freed: %w", err)
	}
	return nil
}

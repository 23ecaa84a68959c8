package backupjob

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

func (j *job) save(ctx context.Context) (err error) {
	b, source := j.Backup, j.path(VolumeDir)
	if j.MayBePlaceholder {
		list, err := backup.List(ctx, j.repo)
		if errors.Is(err, restic.ErrDamaged) { // the backup reports that
			err = nil
		}
		if err := cmp.Or(err, checkNoPredecessor(list, b)); err != nil {
			return err
		}
	}
	if b.Volume.Raw {
		source, b.Volume.Options.Exclude = j.path(Device), nil
		if b.Volume.Bytes, err = backup.DeviceSize(source); err != nil { // it may differ from the claim's capacity
			return err
		}
	} else if b.Volume.Type == backup.TypeRBD {
		b.Volume.Filesystem = backup.FilesystemOf(j.path(VolumeDir, backup.DataDir))
	}
	var producer backup.Producer
	if b.Volume.Type == backup.TypeBucket {
		producer = j.saveBucket
	}
	result, err := backup.Save(ctx, j.repo, backup.Request{
		Backup: b, Producer: producer, Source: source, Progress: j.logProgress, Snapshot: j.Snapshot, Changes: j.changes,
		Policy: func() backup.Policy { return backup.Policy{Keep: j.Keep, Damaged: j.KeepAll} },
	})
	if errors.Is(err, restic.ErrUnreadable) && os.Geteuid() != 0 {
		return fmt.Errorf("as user %d (spec.job.runAs), %w", os.Geteuid(), err)
	}
	if result.ID == "" {
		return err
	}
	r := &j.report
	if err = errors.Join(err, result.Damage); err != nil {
		r.Message = "expired backups could not be removed: " + err.Error()
	}
	j.noteDamage(err)
	r.ID, r.Files, r.Warning = result.ID, result.Files, strings.Join(result.Warnings, "; ")
	r.Emptied, r.Wiped, r.AppendOnly = result.Emptied, result.Wiped, result.AppendOnly
	r.Unchanged, r.ReadAll, r.Indexed = result.Unchanged, result.ReadAll, j.Snapshot != ""
	j.log.Info("backup is complete", "id", result.ShortID(), "files", result.Files, "unchanged", result.Unchanged,
		"added", result.Added.String())
	return nil
}

func (j *job) changes(context.Context) (changes.Set, error) {
	if j.Changes == nil {
		return changes.Set{}, errors.New(cmp.Or(j.NoChanges, changes.NotKept))
	}
	return *j.Changes, nil
}

// AnnotationNewData confirms, on a claim or its VolumeProtection, that the claim's backups may follow those of an earlier cluster.
const AnnotationNewData = "holdfast.io/new-data"

// checkNoPredecessor refuses a first backup if an earlier namespace of the same name has backed up that claim. After a total loss, an
// application that starts before the restore creates an empty claim, whose backup would then be the one that a restore chooses.
func checkNoPredecessor(list []backup.Backup, b backup.Backup) error {
	namespaceUID := func(b backup.Backup) string { return b.Volume.Cluster[strings.LastIndex(b.Volume.Cluster, "/")+1:] }
	list = slices.DeleteFunc(slices.Clone(list), func(old backup.Backup) bool {
		return old.Volume.Subject() != b.Volume.Subject() || namespaceOf(old) != namespaceOf(b)
	})
	if len(list) == 0 || slices.ContainsFunc(list, func(old backup.Backup) bool { return namespaceUID(old) == namespaceUID(b) }) {
		return nil
	}
	return fault.New(fault.Precondition, "the first backup is held, because an earlier cluster or namespace has backed up a claim of this "+
		"name, last on %s. Delete the claim and restore it with a VolumeRestore. If it has the right data, annotate it or the VolumeProtection "+
		"with %s=yes", list[len(list)-1].Time.UTC().Format(time.RFC3339), AnnotationNewData)
}

// test restores samples of the given backups and checks the repository. It prunes only a repository that has passed.
func (j *job) test(ctx context.Context) error {
	tested, err := backup.Test(ctx, j.repo, backup.TestRequest{
		Full: j.Full, Choose: j.chooseTested, Progress: func(step string) { j.log.Info("progress", "state", step) },
	})
	if err != nil {
		return err
	}
	j.report.Passed, j.report.Full = true, j.Full
	if tested.AppendOnly {
		return nil
	}
	ran, err := backup.Prune(ctx, j.repo)
	if err != nil {
		return fmt.Errorf("the test passed, but the space of expired backups was not freed: %w", err)
	}
	if !ran {
		j.report.Message = "another restic uses the repository, so the space of expired backups is freed only after the next test"
	}
	return nil
}

func (j *job) chooseTested(list []backup.Backup) (chosen []backup.Backup, err error) {
	for _, claim := range slices.Sorted(maps.Keys(j.Tested)) {
		i := slices.IndexFunc(list, func(b backup.Backup) bool { return b.HasID(j.Tested[claim]) })
		if i < 0 {
			return nil, restic.Damaged("the last backup of the claim %s, %.8s, is missing from the repository", claim, j.Tested[claim])
		}
		chosen = append(chosen, list[i])
	}
	return chosen, nil
}

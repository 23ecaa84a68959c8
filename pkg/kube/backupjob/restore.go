package backupjob

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// maxNamed limits the volumes or files that a message names.
const maxNamed = 20

// choose returns the one backup that a selector means. If several namespaces or machines have a volume of that name in the repository, it
// prefers the given namespace, and otherwise does not guess.
func choose(list []backup.Backup, s backup.Selector, namespace string, now time.Time) (backup.Backup, error) {
	if s.Type == "" && s.ID == "" { // the operator requests a bucket by its type
		list = slices.DeleteFunc(slices.Clone(list), func(b backup.Backup) bool { return b.Volume.Type == backup.TypeBucket })
	}
	byOrigin, names := map[string][]backup.Backup{}, map[string]bool{}
	for _, b := range list {
		origin := namespaceOf(b)
		byOrigin[origin], names[b.Volume.Name] = append(byOrigin[origin], b), true
	}
	found := s.Newest(byOrigin[namespace], now)
	anyTime := s
	anyTime.At = time.Time{}
	if len(found) == 0 && slices.ContainsFunc(byOrigin[namespace], anyTime.Matches) {
		return backup.Backup{}, fault.New(fault.NotFound, "this namespace has only backups of that volume after spec.backup.at")
	}
	if len(found) == 0 {
		for _, origin := range slices.Sorted(maps.Keys(byOrigin)) {
			found = append(found, s.Newest(byOrigin[origin], now)...)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		volumes := slices.Sorted(maps.Keys(names))
		return backup.Backup{}, fault.New(fault.NotFound, "no backup matches spec.backup; the repository has backups of these volumes: %q",
			volumes[:min(len(volumes), maxNamed)])
	}
	var choices []string
	for _, b := range found[:min(len(found), maxNamed)] {
		choices = append(choices, describe(b))
	}
	return backup.Backup{}, fault.New(fault.Invalid, "backups of several volumes match; set spec.backup.id to one of %s",
		strings.Join(choices, ", "))
}

func describe(b backup.Backup) string {
	return fmt.Sprintf("%s (%s, %s, from %s)", b.ShortID(), b.Volume.Type, b.Time.Format(time.RFC3339), b.Volume.Cluster)
}

// checkChoice returns an error with two IDs if the user may have meant another backup than the chosen one.
func (r Request) checkChoice(list []backup.Backup, chosen backup.Backup, now time.Time) error {
	list = slices.DeleteFunc(slices.Clone(list), func(b backup.Backup) bool { return namespaceOf(b) != namespaceOf(chosen) })
	isOwn := func(b backup.Backup) bool {
		return r.NamespaceUID != "" && strings.HasSuffix(b.Volume.Cluster, "/"+r.NamespaceUID)
	}
	if doubt := r.Selector.Doubt(list, chosen, isOwn, now); doubt != nil {
		return fault.New(fault.Precondition, "%s: create a VolumeRestore with spec.backup.id %s or %s", doubt.Reason, describe(chosen),
			describe(doubt.Other))
	}
	return nil
}

// namespaceOf returns the namespace of a backup's claim, or "" for a machine's volume. See Writer.
func namespaceOf(b backup.Backup) string {
	if namespace, _, isClaim := strings.Cut(b.Volume.Cluster, "/"); isClaim {
		return namespace
	}
	return ""
}

// selected returns the requested backup, unless the choice is in doubt. In a damaged repository, it returns only a backup that the
// request names by its ID, because an unreadable one may be newer.
func (j *job) selected(ctx context.Context) (backup.Backup, error) {
	list, damage := backup.List(ctx, j.repo)
	j.noteDamage(damage)
	if damage != nil && !j.report.Damaged {
		return backup.Backup{}, damage
	}
	b, err := choose(list, j.Selector, j.Namespace, time.Now())
	switch {
	case err != nil:
		return b, errors.Join(damage, err)
	case damage != nil && j.Selector.ID == "":
		return b, fmt.Errorf("%w; to restore the newest readable backup, of %s, create a VolumeRestore with spec.backup.id %s",
			damage, b.Time.UTC().Format(time.RFC3339), b.ShortID())
	}
	return b, j.checkChoice(list, b, time.Now())
}

func (j *job) find(ctx context.Context) error {
	b, err := j.selected(ctx)
	if err != nil {
		return err
	}
	version, err := j.repo.Version(ctx)
	if err != nil {
		return err
	}
	r, v := &j.report, b.Volume
	r.ID, r.Time, r.Volume, r.Bytes, r.Raw, r.Encrypted = b.ID, b.Time, v.Name, v.Bytes, v.Raw, v.Parameters[EncryptedParameter] == "true"
	r.Claim, r.Warning, r.Bucket = v.Claim, strings.Join(b.Limits(version), "; "), foundBucket(v)
	return nil
}

func (j *job) restore(ctx context.Context) error {
	b, err := j.selected(ctx)
	switch {
	case err != nil:
		return err
	case b.Volume.Type == backup.TypeBucket:
		return j.restoreBucket(ctx, b)
	case b.Volume.Raw:
		return backup.RestoreDevice(ctx, j.repo, b, j.path(Device), j.Dense, func(done storage.Bytes) {
			j.logProgress(backup.Progress{Step: backup.Saving, Done: done, Total: b.Volume.Bytes})
		})
	case os.Geteuid() == 0:
		return backup.RestoreFiles(ctx, j.repo, b, j.path(VolumeDir))
	}
	if err := j.restoreAsUser(ctx, b); err != nil {
		return fmt.Errorf("restore as user %d (spec.job.runAs): %w", os.Geteuid(), err)
	}
	return j.reportOwners(ctx, b)
}

// restoreAsUser restores into a subdirectory and then moves the entries up. The volume's root belongs to root, so restic would fail to set
// its mode, and that error would look like that of a missing file.
func (j *job) restoreAsUser(ctx context.Context, b backup.Backup) error {
	root := j.path(VolumeDir, backup.DataDir)
	work, err := os.MkdirTemp(root, ".holdfast-restore-")
	if err != nil {
		return err
	}
	if err := backup.RestoreFiles(ctx, j.repo, b, work); err != nil {
		return err
	}
	restored := filepath.Join(work, backup.DataDir)
	if err := os.Chmod(restored, 0o700); err != nil {
		return err
	}
	entries, err := os.ReadDir(restored)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := move(filepath.Join(restored, entry.Name()), filepath.Join(root, entry.Name())); err != nil {
			return err
		}
	}
	if err := errors.Join(os.Remove(restored), os.Remove(work)); err != nil {
		return err
	}
	return backup.SyncFilesystem(root)
}

// move renames an entry into another directory. It replaces an empty directory, such as the lost+found of a new ext4.
func move(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return os.Rename(from, to)
	}
	if err := os.Chmod(from, info.Mode()|0o200); err != nil { // the rename changes the directory's entry ".."
		return err
	}
	if err := unix.Rename(from, to); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return errors.Join(os.Chmod(to, info.Mode()), os.Chtimes(to, time.Time{}, info.ModTime()))
}

// reportOwners names the entries whose owner or group differs from the backup. Without root, restic ignores these errors.
func (j *job) reportOwners(ctx context.Context, b backup.Backup) error {
	var count int
	var named []string
	err := j.repo.Entries(ctx, b.ID, "/"+backup.DataDir, true, func(e restic.Entry) {
		name, inside := strings.CutPrefix(e.Path, "/"+backup.DataDir+"/")
		var stat unix.Stat_t
		if !inside || name == "lost+found" ||
			unix.Lstat(j.path(VolumeDir, e.Path), &stat) == nil && int(stat.Uid) == e.UID && int(stat.Gid) == e.GID {
			return
		}
		count++
		if len(named) < maxNamed {
			named = append(named, fmt.Sprintf("%q was %d:%d", name, e.UID, e.GID))
		}
	})
	if count > 0 {
		j.report.Message = fmt.Sprintf("user %d (spec.job.runAs) could not restore the owner or group of %d of the files: %s",
			os.Geteuid(), count, strings.Join(named, ", "))
	}
	return err
}

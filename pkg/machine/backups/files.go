package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
)

func fileOf(e restic.Entry, b backupapi.Backup) backupapi.File {
	return backupapi.File{
		Path: backup.Printable(e.Path), Type: e.Type, Size: e.Size, Mode: e.Mode.String(), UID: e.UID, GID: e.GID, Modified: e.Modified,
		Backup: b.ID, BackupTime: b.Time, Volume: b.Volume.Name, Target: b.Target,
	}
}

// read runs work on the repository that has a backup.
func (x restorer) read(ctx context.Context, b backupapi.Backup, work func(restic.Repository) error) error {
	t, err := x.repositories.findTarget(ctx, b.Target)
	if err != nil {
		return err
	}
	return x.repositories.use(ctx, t, work)
}

// files lists a directory or a file of the backup that a restore would choose.
func (x restorer) files(ctx context.Context, request backupapi.FilesRequest) (files []backupapi.File, err error) {
	found, err := x.candidates(ctx, request.Query)
	if err != nil {
		return nil, err
	}
	chosen, err := x.chooseSome(found.backups, request.Selector)
	if len(chosen) == 0 {
		return nil, errors.Join(err, found.damage)
	}
	b := chosen[0]
	if err := x.checkChoice(b, found.backups, request.Selector); err != nil {
		return nil, errors.Join(err, found.damage)
	}
	err = x.read(ctx, b, func(repo restic.Repository) error {
		entry, content, err := backup.Lookup(ctx, repo, b.Backup, string(request.Path))
		if err != nil {
			return err
		}
		files = []backupapi.File{}
		if entry.Type != "dir" {
			content = []restic.Entry{entry}
		}
		for _, e := range content {
			files = append(files, fileOf(e, b))
		}
		return nil
	})
	if errors.Is(err, backup.ErrNoPath) {
		err = x.adviseOnPath(ctx, err, b, string(request.Path), found.backups)
	}
	return files, errors.Join(err, found.damage)
}

// adviseOnPath adds the newest older backup that has a path to the error of one that lacks it.
func (x restorer) adviseOnPath(ctx context.Context, missing error, b backupapi.Backup, name string, all []backupapi.Backup) error {
	older := slices.DeleteFunc(slices.Clone(all), func(other backupapi.Backup) bool {
		return other.ID == b.ID || other.Time.After(b.Time) || other.Volume.Name != b.Volume.Name || other.Volume.Type != b.Volume.Type
	})
	files, _, unread := x.search(ctx, older, path.Clean("/"+name))
	if ctx.Err() != nil {
		return missing
	}
	if i := slices.IndexFunc(files, func(f backupapi.File) bool { return backup.SameName(f.Path, name) }); i >= 0 {
		err := fmt.Errorf("%w; the backup of %s has it", missing, files[i].BackupTime.Local().Format("2006-01-02 15:04 MST"))
		return errors.Join(fault.Advise(err, "other-backup", ": use --id %.8s", files[i].Backup), unread)
	}
	return errors.Join(fmt.Errorf("%w; paths start at the volume's root, and `%s` searches by name", missing,
		x.Command("backup", "find", b.Volume.Name, backup.Printable(path.Base(name)))), unread)
}

// maxFound limits the results of a search.
const maxFound = 10000

// find searches all matching backups. If one cannot be read, it returns the results of the others with the error.
func (x restorer) find(ctx context.Context, request backupapi.FilesRequest) ([]backupapi.File, error) {
	all, err := x.repositories.list(ctx, request.Query)
	if len(all) == 0 {
		return nil, errors.Join(err, fault.New(fault.NotFound, "no backup matches: `%s` shows all backups", x.Command("backup", "list")))
	}
	files, more, failed := x.search(ctx, all, string(request.Path))
	if more {
		failed = errors.Join(failed, fault.New(fault.Range, "the search stopped after %d results: use a narrower pattern, --id or --at",
			maxFound))
	}
	return files, errors.Join(err, failed)
}

// search takes the backups oldest first, and returns the matches newest first.
func (x restorer) search(ctx context.Context, all []backupapi.Backup, pattern string) (files []backupapi.File, more bool, err error) {
	byTarget := map[string][]backup.Backup{}
	byID := map[string]backup.Backup{}
	for _, b := range slices.Backward(all) {
		byTarget[b.Target], byID[b.ID] = append(byTarget[b.Target], b.Backup), b.Backup
	}
	files = []backupapi.File{}
	for _, name := range slices.Sorted(maps.Keys(byTarget)) {
		x.say("searching %s on target %s", plural.Count(len(byTarget[name]), "backup"), name)
		err = errors.Join(err, x.read(ctx, backupapi.Backup{Target: name}, func(repo restic.Repository) error {
			found, hasMore, err := backup.Search(ctx, repo, byTarget[name], pattern, maxFound)
			for _, m := range found {
				files = append(files, fileOf(m.Entry, backupapi.Backup{Backup: byID[m.Backup], Target: name}))
			}
			more = more || hasMore
			return err
		}))
	}
	slices.SortStableFunc(files, func(a, b backupapi.File) int { return b.BackupTime.Compare(a.BackupTime) })
	return files[:min(len(files), maxFound)], more || len(files) > maxFound, err
}

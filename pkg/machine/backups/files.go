package backups

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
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
	var unread error
	for _, older := range slices.Backward(all) {
		if older.ID == b.ID || older.Time.After(b.Time) || older.Volume.Name != b.Volume.Name || older.Volume.Type != b.Volume.Type {
			continue
		}
		x.say("searching the backup of %s", older.Time.Local().Format("2006-01-02 15:04 MST"))
		err := x.read(ctx, older, func(repo restic.Repository) error {
			_, _, err := backup.Lookup(ctx, repo, older.Backup, name)
			return err
		})
		switch {
		case err == nil:
			return errors.Join(fmt.Errorf("%w; the backup of %s has it: use --id %s", missing,
				older.Time.Local().Format("2006-01-02 15:04 MST"), older.ShortID()), unread)
		case ctx.Err() != nil:
			return missing
		case !errors.Is(err, backup.ErrNoPath) && unread == nil:
			unread = fmt.Errorf("search backup %s: %w", older.ShortID(), err)
		}
	}
	return errors.Join(fmt.Errorf("%w; paths start at the volume's root, and `%s` searches by name", missing,
		x.Command("backup", "find", b.Volume.Name, backup.Printable(path.Base(name)))), unread)
}

// maxFound limits the results of a search.
const maxFound = 10000

// find searches all matching backups, newest first. If one cannot be read, it returns the results of the others with the error.
func (x restorer) find(ctx context.Context, request backupapi.FilesRequest) ([]backupapi.File, error) {
	all, err := x.repositories.list(ctx, request.Query)
	if len(all) == 0 {
		return nil, errors.Join(err, fault.New(fault.NotFound, "no backup matches: `%s` shows all backups", x.Command("backup", "list")))
	}
	files := []backupapi.File{}
	for i, b := range slices.Backward(all) {
		x.say("searching backup %d of %d", len(all)-i, len(all))
		var more bool
		failed := x.read(ctx, b, func(repo restic.Repository) (err error) {
			var found []restic.Entry
			found, more, err = backup.Find(ctx, repo, b.Backup, string(request.Path), maxFound-len(files))
			for _, e := range found {
				files = append(files, fileOf(e, b))
			}
			return err
		})
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("search backup %s: %w", b.ShortID(), failed))
		}
		if more {
			return files, errors.Join(err,
				fault.New(fault.Range, "the search stopped after %d results: use a narrower pattern, --id or --at", maxFound))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return files, err
}

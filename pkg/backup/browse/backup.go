package browse

import (
	"archive/zip"
	"cmp"
	"context"
	"io"
	"path"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
)

// Backup is the Tree of a backup.
type Backup struct {
	Repository restic.Repository
	Backup     backup.Backup
}

// Stat implements Tree.
func (b Backup) Stat(ctx context.Context, name string) (found Entry, _ error) {
	if name = path.Clean("/" + name); name == "/" {
		return Entry{Path: name, Type: Dir}, nil
	}
	listing, stop := context.WithCancel(ctx)
	defer stop()
	err := b.Backup.Entries(listing, b.Repository, name, false, func(e Entry) {
		if e.Path == name {
			found = e
			stop()
		}
	})
	if found.Path != "" {
		return found, nil
	}
	return found, cmp.Or(err, errNoPath(name))
}

// Write implements Tree.
func (b Backup) Write(ctx context.Context, e Entry, to io.Writer) error {
	return b.Repository.Dump(ctx, b.Backup.ID, path.Join(b.Backup.Root(), e.Path), to)
}

// archive nests the archive of a directory, because restic's stream cannot be merged, and a run of restic for each file would take hours.
func (b Backup) archive(ctx context.Context, e Entry, to *zip.Writer) error {
	name, mode := e.Path, e.Mode.Perm()
	if e.Type == Dir {
		name, mode = name+".zip", 0o600
	}
	content, err := addMember(to, name, mode, e.Modified)
	if err != nil {
		return err
	}
	return b.Write(ctx, e, content)
}

func (b Backup) walk(ctx context.Context, dir string, recursive bool, each func(Entry)) error {
	return b.Backup.Entries(ctx, b.Repository, dir, recursive, func(e Entry) {
		if len(e.Path) > len(dir) && (recursive || path.Dir(e.Path) == dir) {
			each(e)
		}
	})
}

func (b Backup) extract(ctx context.Context, e Entry, into string) error {
	if b.Backup.Volume.Raw {
		into = filepath.Join(into, backup.DataDir)
	}
	return b.Backup.Extract(ctx, b.Repository, path.Join(b.Backup.Root(), e.Path), into)
}

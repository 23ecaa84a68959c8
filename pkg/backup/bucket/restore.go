package bucket

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Selection has the objects of a backup that a restore writes.
type Selection struct {
	Objects int64
	Size    storage.Bytes
	// Odd has the files in OddDir, except those that only mark a directory.
	Odd []string

	repo  restic.Repository
	id    string
	shelf *shelf
	files map[string]slot // by path
	// roots has the file or directory that contains all objects in OddDir, and that for the others.
	roots map[bool]string
}

// Select chooses the object with a key, or else those below it, as `backup files` shows them. "" and "/" choose all. dir gets a
// temporary file. The caller must close the result.
func Select(ctx context.Context, repo restic.Repository, b backup.Backup, name, dir string) (*Selection, error) {
	records, err := newShelf(dir)
	if err != nil {
		return nil, err
	}
	s := &Selection{repo: repo, id: b.ID, shelf: records, files: map[string]slot{}, roots: map[bool]string{}}
	short := strings.TrimPrefix(name, "/")
	prefix := strings.TrimSuffix(short, "/") + "/"
	err = readList(ctx, repo, b.ID, func(r record) (err error) {
		if !isPath(r.path()) && !isPath(strings.TrimPrefix(r.path(), OddDir+"/")) {
			return restic.Damaged("the backup's list of objects has a wrong path")
		}
		if short == "" || r.Key == name || r.Key == short || r.File == short || strings.HasPrefix(r.Key, prefix) {
			isOdd := r.File != ""
			s.Objects, s.Size, s.roots[isOdd] = s.Objects+1, s.Size+storage.Bytes(r.Size), commonRoot(s.roots[isOdd], r.path())
			s.files[r.path()], err = records.put(r)
			if isOdd && (r.Size > 0 || !strings.HasSuffix(r.Key, "/")) {
				s.Odd = append(s.Odd, r.File)
			}
		}
		return err
	})
	if err == nil && s.Objects == 0 && short != "" {
		err = fault.New(fault.NotFound, "backup %s has %w: %s", b.ShortID(), backup.ErrNoPath, backup.Printable(name))
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func commonRoot(root, name string) string {
	root = cmp.Or(root, name)
	for root != "." && root != name && !strings.HasPrefix(name, root+"/") {
		root = path.Dir(root)
	}
	return root
}

// Close removes the temporary file.
func (s *Selection) Close() { _ = s.shelf.file.Close() }

// restorer performs one restore.
type restorer struct {
	*Selection

	to         Objects
	uploads    *errgroup.Group
	existing   atomic.Int64
	done       storage.Bytes
	onProgress func(backup.Progress)
}

// Restore writes the objects, once. It leaves those that exist unchanged, and counts them. No other restore may write to the bucket
// meanwhile.
func (s *Selection) Restore(ctx context.Context, to Objects, progress func(backup.Progress)) (existing int64, err error) {
	if err := to.AbortLeftUploads(ctx); err != nil {
		return 0, err
	}
	r := &restorer{Selection: s, to: to, onProgress: progress}
	r.uploads, ctx = errgroup.WithContext(ctx)
	r.uploads.SetLimit(workers)
	if s.roots[false] == "." {
		delete(s.roots, true)
	}
	r.uploads.Go(func() (err error) {
		for _, root := range s.roots {
			if err == nil {
				err = r.restoreRoot(ctx, root)
			}
		}
		return err
	})
	if err = r.uploads.Wait(); err == nil && len(s.files) > 0 {
		err = restic.Damaged("backup %.8s lacks the files of %d objects", s.id, len(s.files))
	}
	return r.existing.Load(), err
}

func (r *restorer) restoreRoot(ctx context.Context, root string) error {
	_, isFile := r.files[root]
	return stream(ctx, func(ctx context.Context, to io.Writer) error {
		return r.repo.DumpTar(ctx, r.id, path.Join("/", backup.DataDir, root), to)
	}, func(from io.Reader) error {
		if isFile {
			return r.restoreFile(ctx, root, -1, from)
		}
		for archive := tar.NewReader(from); ; {
			header, err := archive.Next()
			if err == nil && header.Typeflag == tar.TypeReg {
				err = r.restoreFile(ctx, strings.TrimPrefix(strings.TrimPrefix(header.Name, "/"), backup.DataDir+"/"), header.Size, archive)
			} else if err == io.EOF { //nolint:errorlint // only the end of the archive is not wrapped
				return nil
			}
			if err != nil {
				return err
			}
		}
	})
}

// restoreFile uploads a small object in the background. size is -1 if it is unknown.
func (r *restorer) restoreFile(ctx context.Context, name string, size int64, data io.Reader) error {
	at, isSelected := r.files[name]
	if !isSelected {
		return nil
	}
	delete(r.files, name)
	var o record
	line, err := r.shelf.line(at)
	if err = cmp.Or(err, json.Unmarshal(line, &o)); err != nil {
		return fmt.Errorf("read the temporary list of objects: %w", err)
	}
	if size >= 0 && size != o.Size {
		return restic.Damaged("the file of object %q in backup %.8s has %d bytes instead of %d", o.Key, r.id, size, o.Size)
	}
	upload := func() error {
		err := r.to.Add(ctx, o.Object, data)
		if errors.Is(err, fault.Exists) {
			r.existing.Add(1)
			return nil
		}
		return err
	}
	r.onProgress(backup.Progress{Step: backup.Saving, Done: r.done, Total: r.Size})
	r.done += storage.Bytes(o.Size)
	if o.Size > smallObject {
		return upload()
	}
	content := make([]byte, o.Size)
	if _, err := io.ReadFull(data, content); err != nil {
		return fmt.Errorf("read object %q from the backup: %w", o.Key, err)
	}
	data = bytes.NewReader(content)
	r.uploads.Go(upload)
	return nil
}

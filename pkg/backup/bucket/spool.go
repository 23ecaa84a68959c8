package bucket

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// spool is the stage for a process without privileges. It downloads some of the wanted objects for each run of restic. A stored object
// is a file that has only a hole, with the size and the time for which restic skips it.
type spool struct {
	*saver

	isPrepared bool
	holes      int64
	downloaded storage.Bytes
}

func (s *spool) show(ctx context.Context, run func() (restic.Summary, error)) error {
	if !s.isPrepared {
		s.isPrepared = true
		if err := cmp.Or(os.RemoveAll(s.dataDir()), os.Mkdir(s.dataDir(), 0o700), s.hollow(s.objects)); err != nil {
			return err
		}
	}
	batch, err := s.download(ctx)
	if err != nil {
		return err
	}
	summary, err := run()
	holes := s.holes
	if err = cmp.Or(err, s.hollow(batch)); err == nil && (summary.FilesUnmodified != holes || summary.Files != s.holes) {
		return errMisread
	}
	return err
}

func (s *spool) download(ctx context.Context) (batch []*object, _ error) {
	const blockSize = 4096
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(workers)
	var size int64
	for _, o := range s.objects {
		if o.state != wanted {
			continue
		}
		if size += max(o.size, blockSize); len(batch) > 0 && size > int64(s.Spool) || ctx.Err() != nil {
			break
		}
		batch, s.downloaded = append(batch, o), s.downloaded+storage.Bytes(o.size)
		s.Progress(backup.Progress{Step: backup.Saving, Done: s.downloaded})
		group.Go(func() error { return s.create(o, func(file *os.File) error { return s.copy(ctx, o, file) }) })
	}
	interrupted := ctx.Err()
	return batch, cmp.Or(group.Wait(), interrupted)
}

// hollow gives stored objects files that take no space.
func (s *spool) hollow(objects []*object) error {
	for _, o := range objects {
		if o.state != stored {
			continue
		}
		s.holes++
		if err := s.create(o, func(file *os.File) error { return file.Truncate(o.size) }); err != nil {
			return err
		}
	}
	return nil
}

// create leaves a file only if the object is stored after fill.
func (s *spool) create(o *object, fill func(*os.File) error) error {
	name := filepath.Join(s.dataDir(), o.path)
	err := os.MkdirAll(filepath.Dir(name), 0o700)
	var file *os.File
	if err == nil {
		file, err = os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	}
	if err != nil {
		return fmt.Errorf("create a temporary file for object %q: %w", o.key, err)
	}
	if err := errors.Join(fill(file), file.Close()); err != nil || o.state != stored {
		return errors.Join(err, os.Remove(name))
	}
	return os.Chtimes(name, time.Time{}, time.Unix(0, o.modified))
}

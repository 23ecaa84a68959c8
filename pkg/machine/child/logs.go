package child

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// A log is rotated when it exceeds maxLog bytes. oldLogs is the number of compressed older files that are kept.
const (
	maxLog         = 16 << 20
	oldLogs        = 4
	rotateInterval = 30 * time.Second
)

// RotateLogs rotates the logs of the children, and those that match further patterns, until ctx is done.
func (t *Table) RotateLogs(ctx context.Context, patterns ...string) {
	for {
		logs := filepath.Join(t.paths.Log(), "*")
		if err := rotateLogs(maxLog, append([]string{logs + ".log", logs + ".out"}, patterns...)...); err != nil {
			t.log.Warn("could not rotate a log", logging.KeyError, err)
		}
		if !wait.For(ctx, rotateInterval) {
			return
		}
	}
}

// rotateLogs rotates the files that match one of the patterns and are larger than limit.
func rotateLogs(limit int64, patterns ...string) error {
	var errs []error
	for _, pattern := range patterns {
		paths, err := filepath.Glob(pattern)
		errs = append(errs, err)
		for _, path := range paths {
			if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && info.Size() > limit {
				errs = append(errs, rotate(path, info, limit))
			}
		}
	}
	return errors.Join(errs...)
}

// rotate compresses the tail of a log to NAME.1.gz and empties the log. The process that writes the log has opened it with O_APPEND and
// needs no signal. The log is emptied even if the copy fails, because a full disk is the likely cause.
func rotate(path string, info os.FileInfo, limit int64) error {
	old := func(n int) string { return fmt.Sprintf("%s.%d.gz", path, n) }
	for n := oldLogs - 1; n > 0; n-- {
		if err := os.Rename(old(n), old(n+1)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	log, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer log.Close()
	out, err := os.OpenFile(old(1), os.O_CREATE|os.O_TRUNC|os.O_WRONLY, info.Mode().Perm())
	if err != nil {
		return errors.Join(err, log.Truncate(0))
	}
	compressed := gzip.NewWriter(out)
	_, err = io.Copy(compressed, io.NewSectionReader(log, max(0, info.Size()-2*limit), 3*limit))
	return errors.Join(err, log.Truncate(0), compressed.Close(), out.Close())
}

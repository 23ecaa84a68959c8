package smbfiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// settleTime is how long a file must be unchanged before it is prepared. An ACL includes the mode, so it would undo a concurrent chmod,
// with which most programs finish a copy.
const settleTime = 3 * time.Second

// maxDepth limits the number of open directories.
const maxDepth = 1000

// walk is one pass over a volume.
type walk struct {
	since      time.Time // files that have not changed since then are skipped; the zero time selects all
	scope      func() Scope
	settleTime time.Duration
	rest       func() // it is called after each batch of entries
	found      *findings
	fail       func(error) // the walk continues
}

// isGone recognizes the errors for a file that was removed or replaced during the walk.
func isGone(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
}

// visit handles an entry of an open directory, and all files below it. It follows no link. where is only for messages.
func (w walk) visit(ctx context.Context, parent int, name, where string, depth int) {
	fd, err := unix.Openat(parent, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err == nil {
		defer unix.Close(fd)
		err = w.visitOpen(ctx, fd, where, depth)
	}
	if err != nil && !isGone(err) && ctx.Err() == nil {
		w.fail(fmt.Errorf("%.200q: %w", where, err))
	}
}

func (w walk) visitOpen(ctx context.Context, fd int, where string, depth int) error {
	var s unix.Stat_t
	if err := unix.Fstat(fd, &s); err != nil {
		return err
	}
	isDir, changed := s.Mode&unix.S_IFMT == unix.S_IFDIR, time.Unix(s.Ctim.Unix())
	if changed.Before(w.since) && (!isDir || lastChangeBelow(fd).Before(w.since)) {
		return nil
	}
	var err error
	if isDir || time.Since(changed).Abs() >= w.settleTime { // a directory whose entries keep changing never settles
		var result outcome
		switch result, err = prepare(pathOf(fd), &s, w.scope(), depth == 0); result {
		case keptPrivate: // also the files below it
			w.scope = func() Scope { return NoFiles }
		case granted: // earlier walks may have found it private, as it is during `cp -a`
			w.since = time.Time{}
		case unchanged:
		}
	}
	switch {
	case !isDir:
		return err
	case depth > maxDepth:
		return fmt.Errorf("it is below more than %d directories", maxDepth)
	}
	return cmp.Or(w.visitEntries(ctx, fd, where, depth), err)
}

func (w walk) visitEntries(ctx context.Context, fd int, where string, depth int) error {
	dir, err := os.Open(pathOf(fd))
	if err != nil {
		return err
	}
	defer dir.Close()
	for ctx.Err() == nil {
		entries, err := dir.ReadDir(256)
		for _, e := range entries {
			below := path.Join(where, e.Name())
			if problem := problemOf(e.Name()); problem != "" {
				w.found.addName(below, problem)
			}
			if ctx.Err() == nil && (e.IsDir() || e.Type().IsRegular() && w.scope() != NoFiles) {
				w.visit(ctx, fd, e.Name(), below, depth+1)
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		w.rest()
	}
	return nil
}

// pathOf returns a path to an open file, which a rename cannot redirect.
func pathOf(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// lastChangeBelow returns the newest ctime in a directory's tree, which CephFS updates within seconds.
// If that is unknown, it is the present.
func lastChangeBelow(fd int) time.Time {
	changed, err := TimeAttribute(pathOf(fd), "ceph.dir.rctime")
	if err != nil {
		return time.Now()
	}
	return changed
}

// TimeAttribute reads a time that CephFS offers as an extended attribute.
func TimeAttribute(path, name string) (time.Time, error) {
	value := make([]byte, 64)
	n, err := unix.Getxattr(path, name, value)
	if err != nil {
		return time.Time{}, fmt.Errorf("read %s: %w", name, err)
	}
	whole, fraction, _ := strings.Cut(string(value[:n]), ".")
	seconds, err := strconv.ParseInt(whole, 10, 64)
	nanoseconds, _ := strconv.ParseInt(fraction, 10, 64) // it only orders the snapshots of one second
	return time.Unix(seconds, nanoseconds%1e9), err
}

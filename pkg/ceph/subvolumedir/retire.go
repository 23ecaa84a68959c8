package subvolumedir

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// The module retires a subvolume by moving its files to ownTrash and rewriting its metadata file. On a full cluster the second step fails.
// The module then reports the subvolume as missing, and can no longer remove it or its snapshots.
//
// A full cluster still lets any client create and remove directories, and remove files (Server::dispatch_client_request). So such a
// subvolume gets an empty directory for its files, and the directory retiredMark. The module takes it for a usual subvolume, and Sweep
// frees its files. These functions are exempt from the package's invariant: they only need the path in the metadata file.
const (
	ownTrash    = ".trash"
	retiredMark = ".holdfast-retired"
)

// ErrNotRetired means that a subvolume's files are missing, although the module has never started to retire it.
var ErrNotRetired = errors.New("the directory of its files was removed outside of Holdfast")

var filesPath = regexp.MustCompile(`\npath = ` + Root + `/[^/\n]+/[^/\n]+/([0-9a-f-]{36})\n`)

// filesName returns the name of the directory of a subvolume's files, or "" if the module has retired it.
func (r *references) filesName(base libcephfs.Inode) (string, error) {
	meta, err := r.readMeta(base)
	if match := filesPath.FindStringSubmatch(meta); match != nil {
		return match[1], nil
	}
	return "", err
}

// has reports whether a directory has a subdirectory.
func (r *references) has(dir libcephfs.Inode, name string) (bool, error) {
	_, err := r.walk(dir, name)
	if errors.Is(err, ErrUnknown) {
		return false, nil
	}
	return err == nil, err
}

// withBase calls fn with the subvolume's directory.
func (s Subvolume) withBase(ctx context.Context, fn func(*references, libcephfs.Inode) error) error {
	var r references
	defer r.release()
	base, err := r.walk(s.Volumes, s.Group, s.Name)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	return fn(&r, base)
}

// MarkRetired retires a subvolume without writing to a file.
func (s Subvolume) MarkRetired(ctx context.Context) error {
	return s.withBase(ctx, (*references).markRetired)
}

// FinishRetirement marks a subvolume whose files the module misses. It returns ErrNotRetired unless the module has moved them itself.
func (s Subvolume) FinishRetirement(ctx context.Context) error {
	return s.withBase(ctx, func(r *references, base libcephfs.Inode) error {
		if wasStarted, err := r.has(base, ownTrash); !wasStarted {
			return cmp.Or(err, ErrNotRetired)
		}
		return r.markRetired(base)
	})
}

// IsMarkedRetired reports whether MarkRetired was called for an existing subvolume.
func (s Subvolume) IsMarkedRetired(ctx context.Context) (isMarked bool, err error) {
	err = s.withBase(ctx, func(r *references, base libcephfs.Inode) (err error) {
		isMarked, err = r.has(base, retiredMark)
		return err
	})
	return isMarked, ignoreGone(err)
}

// markRetired creates the mark first, so that the subvolume never looks like an empty volume.
func (r *references) markRetired(base libcephfs.Inode) error {
	files, err := r.filesName(base)
	if err != nil {
		return err
	}
	if files == "" {
		if !isRetired(base) {
			return ErrUnknown
		}
		return nil
	}
	for _, name := range []string{retiredMark, files} {
		if _, err := r.makeDir(base, name, 0o700); err != nil && !errors.Is(err, syscall.EEXIST) {
			return err
		}
	}
	return base.Mount().Sync()
}

// markIfHalfRetired marks a subvolume that the module has failed to retire.
func (r *references) markIfHalfRetired(base libcephfs.Inode) error {
	if wasStarted, err := r.has(base, ownTrash); !wasStarted {
		return err
	}
	files, err := r.filesName(base)
	if files == "" {
		return ignoreGone(err)
	}
	if exists, err := r.has(base, files); exists || err != nil {
		return err
	}
	return r.markRetired(base)
}

// emptyIfMarked frees the files of a marked subvolume, and reports whether it is one.
func (r *references) emptyIfMarked(ctx context.Context, base libcephfs.Inode) (bool, error) {
	if isMarked, err := r.has(base, retiredMark); !isMarked {
		return false, err
	}
	_, err := purgeEntries(ctx, base, ownTrash, func(libcephfs.Inode, string) bool { return true })
	name, metaErr := r.filesName(base)
	if name == "" {
		return true, errors.Join(err, ignoreGone(metaErr))
	}
	files, filesErr := r.walk(base, name)
	if filesErr == nil {
		filesErr = removeEntries(ctx, files)
	}
	return true, errors.Join(err, ignoreGone(filesErr))
}

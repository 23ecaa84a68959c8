package subvolumedir

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

const (
	// ownEntry starts the names of this package's entries in the trash. The module purges them too, but it checks the trash only after one
	// of its own commands.
	ownEntry = "holdfast-"
	// purgesAtOnce is also the number of the module's threads.
	purgesAtOnce = 4
)

func (s Subvolume) moveToTrash(group libcephfs.Inode, name, uuid string) error {
	var r references
	defer r.release()
	trash, err := r.walk(s.Volumes, trashDir)
	if errors.Is(err, ErrUnknown) {
		if trash, err = s.Volumes.MakeDir(trashDir, 0o700); err == nil {
			defer trash.Release()
		} else if errors.Is(err, syscall.EEXIST) {
			trash, err = r.walk(s.Volumes, trashDir)
		}
	}
	if err != nil {
		return err
	}
	return group.Rename(name, trash, ownEntry+uuid)
}

// Purge frees the space of the subvolumes that this package has removed. It reports whether some are left, because a client still creates
// files in them. Other processes may purge at the same time.
func Purge(ctx context.Context, volumes libcephfs.Inode) (more bool, err error) {
	return purgeEntries(ctx, volumes, trashDir, func(_ libcephfs.Inode, name string) bool { return strings.HasPrefix(name, ownEntry) })
}

// purgeEntries removes the chosen subdirectories of a trash directory, which may be missing.
func purgeEntries(
	ctx context.Context, parent libcephfs.Inode, trashName string, isChosen func(trash libcephfs.Inode, name string) bool,
) (more bool, err error) {
	var r references
	defer r.release()
	trash, err := r.walk(parent, trashName)
	if err != nil {
		return false, ignoreGone(err)
	}
	var isLeft atomic.Bool
	var work errgroup.Group // one entry's error does not stop the others
	work.SetLimit(purgesAtOnce)
	err = trash.List(func(name string, isDirectory bool) error {
		if isDirectory && isChosen(trash, name) {
			work.Go(func() error {
				err := removeTree(ctx, trash, name)
				if errors.Is(err, syscall.ENOTEMPTY) {
					isLeft.Store(true)
					return checkNoSnapshots(trash, name)
				}
				return ignoreGone(err)
			})
		}
		return ctx.Err()
	})
	err = errors.Join(work.Wait(), ignoreGone(err))
	return isLeft.Load(), err
}

// checkNoSnapshots explains why an entry cannot be removed, if a snapshot was taken while it moved to the trash.
func checkNoSnapshots(trash libcephfs.Inode, name string) error {
	var r references
	defer r.release()
	base, err := r.walk(trash, name)
	if err != nil {
		return ignoreGone(err)
	}
	if snapshots, _ := r.snapshotsOf(base); len(snapshots) > 0 {
		return fmt.Errorf("the deleted subvolume %s in %s/%s has the snapshots %v: remove them from its .snap directory to free its space",
			name, Root, trashDir, snapshots)
	}
	return nil
}

// removeTree follows no symbolic link.
func removeTree(ctx context.Context, parent libcephfs.Inode, name string) error {
	var r references
	dir, err := r.walk(parent, name)
	if err == nil {
		err = removeEntries(ctx, dir)
	}
	r.release()
	if err != nil {
		return err
	}
	return parent.RemoveDir(name)
}

func removeEntries(ctx context.Context, dir libcephfs.Inode) error {
	return dir.List(func(name string, isDirectory bool) error {
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case isDirectory:
			return ignoreGone(removeTree(ctx, dir, name))
		}
		return ignoreGone(dir.Unlink(name))
	})
}

// ignoreGone ignores the errors for an entry that another process has removed.
func ignoreGone(err error) error {
	if errors.Is(err, ErrUnknown) || errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ESTALE) {
		return nil
	}
	return err
}

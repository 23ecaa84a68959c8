package subvolumedir

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"uuid"

	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// ownPath matches the metadata of a subvolume that Holdfast has created.
var ownPath = regexp.MustCompile(`\npath = ` + Root + `/[^/]+/hf-`)

// Sweep frees the space of Holdfast's subvolumes that the module has removed or retired, in all groups. It checks every subvolume. It
// returns the marked subvolumes, and the retired ones in which it found files, because the module keeps those even without snapshots.
//
// The module of Ceph 20 fails at a directory whose name is not UTF-8 (cephfs.pyx, rmdir). It then repeats a removed subvolume forever, and
// purges no other. It forgets the files of a retired one.
func Sweep(ctx context.Context, volumes libcephfs.Inode) (retired []Subvolume, err error) {
	_, err = purgeEntries(ctx, volumes, trashDir, isOwnOrPartlyPurged)
	listErr := eachDirectory(ctx, volumes, func(name string) bool { return !strings.HasPrefix(name, "_") },
		func(groupName string, group libcephfs.Inode) error {
			return eachDirectory(ctx, group, func(string) bool { return true }, func(name string, base libcephfs.Inode) error {
				isLeft, sweepErr := sweepSubvolume(ctx, base, strings.HasPrefix(name, "hf-"))
				if isLeft {
					retired = append(retired, Subvolume{volumes, groupName, name})
				}
				err = errors.Join(err, sweepErr)
				return nil
			})
		})
	return retired, errors.Join(err, listErr)
}

// sweepSubvolume reports whether the caller must remove the subvolume if it has no snapshots. Of the subvolumes that Holdfast has not
// created, it changes only the marked ones, which it has adopted.
func sweepSubvolume(ctx context.Context, base libcephfs.Inode, isOwn bool) (isLeft bool, err error) {
	var r references
	defer r.release()
	if isOwn {
		if err := r.markIfHalfRetired(base); err != nil {
			return false, err
		}
	}
	if isMarked, err := r.emptyIfMarked(ctx, base); isMarked || err != nil || !isOwn {
		return isMarked, err
	}
	_, err = purgeEntries(ctx, base, ownTrash, func(libcephfs.Inode, string) bool {
		isLeft = isLeft || isRetired(base)
		return isLeft
	})
	return isLeft, err
}

func isRetired(base libcephfs.Inode) bool {
	var r references
	defer r.release()
	meta, _ := r.readMeta(base)
	return strings.Contains(meta, "\nstate = snapshot-retained\n")
}

// isOwnOrPartlyPurged spares the untouched subvolumes of other programs, whose purge an administrator may have paused.
func isOwnOrPartlyPurged(trash libcephfs.Inode, name string) bool {
	var r references
	defer r.release()
	base, err := r.walk(trash, name)
	if err != nil {
		return false
	}
	if meta, err := r.readMeta(base); err == nil {
		return ownPath.MatchString(meta)
	}
	entries := 0 // the module has removed the metadata file if only the directory of the files is left
	return base.List(func(name string, _ bool) error {
		entries++
		_, err := uuid.Parse(name)
		return err
	}) == nil && entries == 1
}

func eachDirectory(ctx context.Context, parent libcephfs.Inode, isChosen func(string) bool, fn func(string, libcephfs.Inode) error) error {
	return ignoreGone(parent.List(func(name string, isDirectory bool) error {
		if !isDirectory || !isChosen(name) || ctx.Err() != nil {
			return ctx.Err()
		}
		var r references
		defer r.release()
		dir, err := r.walk(parent, name)
		if err != nil {
			return ignoreGone(err)
		}
		return fn(name, dir)
	}))
}

package shareserver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/smbfiles"
)

// Samba's module shadow_copy2 offers the snapshots as Previous Versions. It needs their times in their names, so it gets a directory of
// bind mounts. With links, Samba 4.17 takes a stream in a folder for a file outside of the share. The module ceph_snapshots would need
// neither, but shows a deleted or renamed folder as empty.

func versionsDir(id share.ID) string { return fmt.Sprintf("%s/versions/%d", publicDir, id) }

// snapshot is the directory of a snapshot, and the one with the volume's files.
type snapshot struct{ dir, files string }

// listSnapshots returns the snapshots of a mounted volume.
func listSnapshots(volume string) (list []snapshot, _ error) {
	all, err := os.ReadDir(volume + "/.snap")
	for _, entry := range all {
		dir := filepath.Join(volume, ".snap", entry.Name())
		list = append(list, snapshot{dir, dir})
	}
	return list, err
}

// listEarlierSnapshots returns the snapshots of subvolumes in a mounted group. A subvolume has its files in one directory, and is removed
// with its last snapshot.
func listEarlierSnapshots(group string, subvolumes []string) (list []snapshot, err error) {
	read := func(dir string) []fs.DirEntry {
		entries, failed := os.ReadDir(dir)
		if !errors.Is(failed, fs.ErrNotExist) {
			err = cmp.Or(err, failed)
		}
		return entries
	}
	for _, name := range subvolumes {
		for _, taken := range read(filepath.Join(group, name, ".snap")) {
			dir := filepath.Join(group, name, ".snap", taken.Name())
			for _, entry := range read(dir) {
				if entry.IsDir() && !strings.HasPrefix(entry.Name(), ".") {
					list = append(list, snapshot{dir, filepath.Join(dir, entry.Name())})
				}
			}
		}
	}
	return list, err
}

// versions is a share's directory of Previous Versions.
type versions struct {
	dir    string
	timeOf func(snapshot) (time.Time, error)
	bind   func(source, target string) error
	unbind func(target string) error

	targets map[snapshot]string
}

func newVersions(id share.ID) *versions {
	return &versions{
		dir:    versionsDir(id),
		timeOf: func(s snapshot) (time.Time, error) { return smbfiles.TimeAttribute(s.dir, "ceph.snap.btime") },
		bind:   bindDir, unbind: unbindDir,
	}
}

// update leaves exactly one version for each snapshot.
func (v *versions) update(wanted []snapshot) error {
	err := os.MkdirAll(v.dir, 0o755)
	if v.targets == nil {
		v.targets = map[snapshot]string{}
	}
	for s, target := range v.targets {
		if slices.Contains(wanted, s) && isSameDir(s.files, target) {
			continue
		}
		err = cmp.Or(err, v.unbind(target))
		delete(v.targets, s)
	}
	added := map[snapshot]time.Time{}
	for _, s := range wanted {
		if v.targets[s] != "" {
			continue
		}
		taken, failed := v.timeOf(s)
		err = cmp.Or(err, failed)
		if failed == nil {
			added[s] = taken
		}
	}
	for _, s := range slices.SortedFunc(maps.Keys(added), func(a, b snapshot) int { return added[a].Compare(added[b]) }) {
		err = cmp.Or(err, v.add(s, added[s]))
	}
	return err
}

// isSameDir is false after a source was mounted again. The lookup also revives the source's entry if the kernel has dropped it; until then,
// getcwd fails in the target.
func isSameDir(source, target string) bool {
	a, errA := os.Stat(source)
	b, errB := os.Stat(target)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// add uses the next free second, because SMB identifies a version by its time.
func (v *versions) add(s snapshot, taken time.Time) error {
	for ; ; taken = taken.Add(time.Second) {
		target := filepath.Join(v.dir, "@GMT-"+taken.UTC().Format("2006.01.02-15.04.05"))
		if slices.Contains(slices.Collect(maps.Values(v.targets)), target) {
			continue
		}
		err := v.bind(s.files, target)
		if err == nil {
			v.targets[s] = target
		}
		return err
	}
}

func bindDir(source, target string) error {
	if err := os.Mkdir(target, 0); err != nil {
		return err
	}
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return errors.Join(fmt.Errorf("mount a snapshot: %w", err), unix.Rmdir(target))
	}
	return nil
}

func unbindDir(target string) error {
	_ = unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW) // if it fails, so does Rmdir
	return unix.Rmdir(target)
}

package shareserver

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/internal/shares/share"
)

// Samba's module shadow_copy2 offers the snapshots as Previous Versions. It needs their times in their names, so it gets a directory of
// links. The module ceph_snapshots would need none, but shows a deleted or renamed folder as empty.

func versionsDir(id share.ID) string { return fmt.Sprintf("%s/versions/%d", publicDir, id) }

// linkVersions gives a directory exactly one link to each snapshot.
func linkVersions(snapshots, links string, timeOf func(path string) (time.Time, error)) error {
	all, err := os.ReadDir(snapshots)
	if err = cmp.Or(err, os.MkdirAll(links, 0o755)); err != nil {
		return err
	}
	unlinked := map[string]bool{}
	for _, snapshot := range all {
		unlinked[filepath.Join(snapshots, snapshot.Name())] = true
	}
	existing, err := os.ReadDir(links)
	for _, entry := range existing {
		link := filepath.Join(links, entry.Name())
		if target, _ := os.Readlink(link); unlinked[target] {
			delete(unlinked, target)
		} else {
			err = cmp.Or(err, os.Remove(link))
		}
	}
	for target := range unlinked {
		taken, failed := timeOf(target)
		if failed == nil {
			failed = linkVersion(target, links, taken)
		}
		err = cmp.Or(err, failed)
	}
	return err
}

// linkVersion uses the next free second, because SMB identifies a version by its time.
func linkVersion(target, links string, taken time.Time) error {
	for ; ; taken = taken.Add(time.Second) {
		if err := os.Symlink(target, filepath.Join(links, "@GMT-"+taken.UTC().Format("2006.01.02-15.04.05"))); !errors.Is(err, os.ErrExist) {
			return err
		}
	}
}

func snapshotTime(path string) (time.Time, error) {
	value := make([]byte, 64)
	n, err := unix.Getxattr(path, "ceph.snap.btime", value)
	if err != nil {
		return time.Time{}, fmt.Errorf("read the time of a snapshot: %w", err)
	}
	whole, _, _ := strings.Cut(string(value[:n]), ".")
	seconds, err := strconv.ParseInt(whole, 10, 64)
	return time.Unix(seconds, 0), err
}

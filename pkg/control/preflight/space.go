package preflight

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
)

const (
	minFreeSpace = storage.GiB // the minimum for a cluster whose OSDs are on disks
	spacePerOSD  = 256 * storage.MiB
)

// CheckSpace rejects a new cluster if there is not even room for an empty cluster. The OSDs' files are sparse, so they may later outgrow
// the free space. In that case CheckSpace only returns a note, because the cluster's status keeps monitoring the free space.
func CheckSpace(dir string, free storage.Bytes, files int, size storage.Bytes) (note string, err error) {
	need := minFreeSpace + storage.Bytes(files)*spacePerOSD
	if free < need {
		return "", fault.New(fault.Exhausted, "%s has %s free: a cluster needs at least %s; free up space, or choose another --data-dir",
			dir, free, need)
	}
	if wanted := storage.Bytes(files) * size; free < wanted {
		return fmt.Sprintf("%s has %s free, but the OSDs can grow to %s: monitor the free space, or use fewer or smaller OSDs",
			dir, free, wanted), nil
	}
	return "", nil
}

// spaceFor returns the free space on the file system that contains root/dir. If that directory does not exist yet, spaceFor checks its
// nearest existing parent.
func spaceFor(root, dir string) (storage.Bytes, error) {
	for {
		free, err := filesystem.FreeSpace(filepath.Join(root, dir))
		if !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			return free, err
		}
		dir = filepath.Dir(dir)
	}
}

func judgeSpace(dir string, free storage.Bytes) Finding {
	found := fmt.Sprintf("%s free for %s", free, dir)
	if _, err := CheckSpace(dir, free, 0, 0); err != nil {
		return Finding{"space", Blocker, found, fmt.Sprintf("free up space: monitors need at least %s on this file system", minFreeSpace)}
	}
	return Finding{"space", OK, found, ""}
}

package native

import (
	"path"
	"slices"
	"strings"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

const snapshotsDir = "/.snap/"

// snapshotMounts gives each snapshot of a mount's root a mount of its own, whose working directory is that snapshot. libcephfs caches
// nothing about ".snap", so each path through it costs two requests to the MDS, while a relative path costs none.
type snapshotMounts struct {
	mount  func() (*cephfs.MountInfo, error)
	byName map[string]*cephfs.MountInfo
}

// resolve returns the mount in which to read a file, and its path there.
func (t fileTree) resolve(file string) (*cephfs.MountInfo, string, error) {
	rest, isInSnapshot := strings.CutPrefix(file, snapshotsDir)
	if !isInSnapshot {
		return t.fs, file, nil
	}
	name, rest, _ := strings.Cut(rest, "/")
	if t.snapshots.byName[name] == nil {
		fs, err := t.snapshots.mount()
		if err != nil {
			return nil, "", err
		}
		if err := fs.ChangeDir(snapshotsDir + name); err != nil {
			unmount(fs)
			return nil, "", err
		}
		t.snapshots.byName[name] = fs
	}
	return t.snapshots.byName[name], path.Clean(rest), nil
}

func (t fileTree) CheckSnapshots() error {
	for name := range t.snapshots.byName {
		if err := requireSnapshot(t.fs, snapshotsDir+name); err != nil {
			return err
		}
	}
	return nil
}

func (m snapshotMounts) close() {
	for _, fs := range m.byName {
		unmount(fs)
	}
}

// requireSnapshot returns fault.NotFound if a snapshot was deleted. Only a listing is sure to ask the MDS.
func requireSnapshot(fs *cephfs.MountInfo, dir string) error {
	parent, name := path.Split(dir)
	names, err := readDir(fs, parent)
	if err == nil && !slices.Contains(names, name) {
		return errSnapshotDeleted(name)
	}
	return err
}

func errSnapshotDeleted(name string) error {
	return fault.New(fault.NotFound, "snapshot %s was deleted while it was read", name)
}

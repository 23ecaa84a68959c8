package backups

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// A backup reads a temporary volume that shows a snapshot. Both are named after the target, whose lease protects them.

const (
	backingSnapshot = "backingSnapshot"
	temporaryKey    = "csi.storage.k8s.io/" + record.OwnerTemporary
)

// scratchName contains a part of the repository's random ID, so that no user's volume has this name.
func (t target) scratchName() string {
	return "holdfast-backup-" + t.Name + "-" + t.Repository[:min(len(t.Repository), 12)]
}

// scratchOf names a worker's temporary volume. A raw volume has a batch of its own, and so the first worker.
func (t target) scratchOf(worker int) string {
	if worker == 0 {
		return t.scratchName()
	}
	return fmt.Sprint(t.scratchName(), "-", worker)
}

var scratchNames = regexp.MustCompile(`^holdfast-backup-[a-z0-9-]+-[0-9a-f]{12}$`)

// IsScratchName reports whether a snapshot belongs to a running backup, and will not be kept.
func IsScratchName(name string) bool { return scratchNames.MatchString(name) }

// takeSnapshot takes a backup's snapshot. It first syncs a volume that is mounted here.
func (x temporaries) takeSnapshot(ctx context.Context, t target, r *volumeapi.Record) (csiclient.Snapshot, string, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	name := t.snapshotName(r)
	snapshot, err := x.csi.SnapshotWith(ctx, volumeOf(r), name, nil)
	return snapshot, name, err
}

// mountScratch mounts a volume's snapshot read-only. A volume that was never mounted has no file system yet. It counts as empty only if
// mayBeBlank is set, because a volume that was wiped looks the same.
func (x temporaries) mountScratch(
	ctx context.Context, name string, r *volumeapi.Record, snapshot csiclient.Snapshot, at mountPoint, mayBeBlank bool,
) (blank bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*stepTimeout)
	defer cancel()
	scratch, err := x.csi.Create(ctx, temporary(csiclient.Request{
		Name: name, Driver: r.Driver, Block: r.Block, FromSnapshot: snapshot.ID, Parameters: r.Parameters,
	}))
	if err != nil {
		return false, err
	}
	options := csiclient.MountOptions{Target: at.path(), Block: r.Block, ReadOnly: true, Temporary: true}
	err = x.csi.Mount(ctx, scratch, options)
	if errors.Is(err, fault.Precondition) && r.Driver == storage.RBD && !r.Block && mayBeBlank {
		options.ReadOnly = false
		return true, x.csi.Mount(ctx, scratch, options)
	}
	return false, err
}

// temporary changes the request for a clone into that for a volume that only shows the snapshot for a while.
func temporary(request csiclient.Request) csiclient.Request {
	parameters := map[string]string{temporaryKey: "true"}
	maps.Copy(parameters, request.Parameters)
	request.Parameters = parameters
	if request.Driver == storage.CephFS { // a clone would copy all files, and give them new inodes
		return volumeops.BackedBySnapshot(request)
	}
	return request
}

// removeScratch removes a target's temporary volumes and a raw volume's snapshot, wherever they were in use.
func (x temporaries) removeScratch(ctx context.Context, t target) error {
	for worker := maxWorkers - 1; worker >= 0; worker-- {
		if err := x.removeScratchVolume(ctx, t.scratchOf(worker)); err != nil {
			return err
		}
	}
	return nil
}

func (x temporaries) removeScratchVolume(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if err := x.removeStaleMounts(ctx); err != nil { // a mount that is stuck must not stop the backups of other targets
		x.Log.Warn("could not unmount the volume of an earlier backup", logging.KeyError, err)
	}
	for _, driver := range csiclient.Drivers {
		volume, err := x.lookUp(ctx, record.KindVolume, driver, name)
		if err == nil && volume != nil {
			err = x.deleteVolume(ctx, volume, func(string) bool { return true })
		}
		if err != nil {
			return err
		}
		snapshot, err := x.lookUp(ctx, record.KindSnapshot, driver, name)
		if err == nil && snapshot != nil {
			err = x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: snapshot.ID, Driver: driver})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// deleteVolume first takes the volume away from the nodes that had it for work that has ended.
func (x temporaries) deleteVolume(ctx context.Context, r *volumeapi.Record, ended func(node string) bool) error {
	for _, n := range r.Nodes {
		if !ended(n.ID) {
			continue
		}
		if err := x.csi.Admin().Unpublish(ctx, volumeapi.UnpublishRequest{ID: r.ID, Driver: r.Driver, Node: storage.NodeID(n.ID)}); err != nil {
			return fmt.Errorf("detach volume %s from %s: %w", r.Name, n.ID, err)
		}
	}
	return x.csi.Delete(ctx, volumeOf(r))
}

// mountPoint is a private directory for one mount. It is locked while it is in use, so a directory without a lock is stale.
type mountPoint struct {
	dir  string
	lock *filelock.File
}

func (m mountPoint) path() string { return filepath.Join(m.dir, backup.DataDir) }

// withMountPoint runs work that mounts a volume, and unmounts it afterwards, even if ctx is done.
func (x temporaries) withMountPoint(ctx context.Context, work func(mountPoint) error) error {
	m, err := x.newMountPoint()
	if err != nil {
		return err
	}
	defer m.lock.Close()
	err = work(m)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), stepTimeout)
	defer cancel()
	return errors.Join(err, x.removeMountPoint(ctx, m))
}

func (x temporaries) newMountPoint() (m mountPoint, err error) {
	x.mounting.Lock()
	defer x.mounting.Unlock()
	dir := x.path("mounts", rand.Text())
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return m, err
	}
	return lockMountPoint(dir)
}

func lockMountPoint(dir string) (mountPoint, error) {
	lock, err := filelock.Open(dir, os.O_RDONLY, 0)
	if err != nil {
		return mountPoint{}, err
	}
	if err := lock.TryLock(filelock.Exclusive); err != nil {
		return mountPoint{}, errors.Join(err, lock.Close())
	}
	return mountPoint{dir, lock}, nil
}

func (x temporaries) removeMountPoint(ctx context.Context, m mountPoint) error {
	if err := errors.Join(x.csi.UnmountTemporary(ctx, m.dir), bucket.Unmount(m.dir)); err != nil {
		return err
	}
	if err := os.Remove(m.path()); err != nil && !errors.Is(err, fs.ErrNotExist) { // never recursively: it may be a volume
		return err
	}
	for _, name := range []string{backup.IndexFile, backup.LinksFile, bucket.ListFile, bucket.SettingsFile} { // a killed backup leaves them
		_ = os.Remove(filepath.Join(m.dir, name))
	}
	return os.Remove(m.dir)
}

// removeStaleMounts unmounts what an earlier supervisor of this machine has left.
func (x temporaries) removeStaleMounts(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	x.mounting.Lock()
	defer x.mounting.Unlock()
	entries, _ := os.ReadDir(x.path("mounts")) // the directory may not exist
	for _, e := range entries {
		if m, inUse := lockMountPoint(x.path("mounts", e.Name())); inUse == nil {
			if failed := x.removeMountPoint(ctx, m); !errors.Is(failed, fs.ErrNotExist) {
				err = errors.Join(err, failed)
			}
			m.lock.Close()
		}
	}
	return err
}

// RemoveStaleMounts unmounts what an earlier supervisor or the web page has left, so that the cluster can stop.
func (s *Service) RemoveStaleMounts(ctx context.Context) error {
	if entries, _ := os.ReadDir(s.path("mounts")); len(entries) == 0 {
		return nil
	}
	return s.withSession(ctx, func(ctx context.Context, x *session) error { return x.temporaries.closeSnapshots(ctx, 0) })
}

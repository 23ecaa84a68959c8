package browse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Destination is a new folder at the root of a mounted volume.
type Destination struct {
	Root   string // the mount point; see Seal
	Folder string
	// Worker names the temporary folder. One restore at a time may use a name, and removes what an interrupted one has left.
	Worker string
	// Progress receives an estimate every second. It may be nil.
	Progress func(done, total storage.Bytes)
}

// Restore copies entries with their parents, which keep protecting them by their permissions. The folder appears only when it is complete.
//
// The volume may also be mounted without nosuid, and the backup may be forged. So Restore removes devices and the privileges of programs,
// and returns how many files that has affected.
func Restore(ctx context.Context, t Tree, entries []Entry, to Destination) (reduced int, _ error) {
	private := filepath.Join(to.Root, ".holdfast-restore-"+to.Worker)
	dir, err := openPrivate(private)
	if err != nil {
		return 0, err
	}
	defer os.Remove(private)
	defer dir.Close()
	// The volume's users can rename the folder, and put their own in its place.
	work := fmt.Sprintf("/proc/%d/fd/%d/holdfast-work", os.Getpid(), dir.Fd())
	if err := errors.Join(os.RemoveAll(work), os.Mkdir(work, 0o700)); err != nil {
		return 0, err
	}
	defer os.RemoveAll(work)
	needed, err := requireSpace(ctx, t, to.Root, entries...)
	if err != nil {
		return 0, err
	}
	defer to.reportProgress(needed)()
	for _, e := range entries {
		if err := t.extract(ctx, e, work); err != nil {
			return 0, fmt.Errorf("nothing was restored: %w", err)
		}
	}
	result := filepath.Join(work, backup.DataDir)
	if reduced, err = removePrivileges(ctx, result); err != nil {
		return 0, err
	}
	if err := backup.SyncFilesystem(work); err != nil {
		return 0, err
	}
	if err := os.Rename(result, filepath.Join(to.Root, to.Folder)); err != nil { // it does not replace a directory
		return 0, fmt.Errorf("move the restored files into place: %w", err)
	}
	return reduced, durable.SyncDir(to.Root)
}

// RestoreAsRoot copies an entry into a directory exactly as it is, and returns the new path. A dry run only checks that.
func RestoreAsRoot(ctx context.Context, t Tree, e Entry, into string, dryRun bool) (string, error) {
	name := filepath.Join(backup.DataDir, e.Path)
	result, err := backup.FreePlace(name, into)
	if err != nil || dryRun {
		return result, err
	}
	return result, backup.Place(name, result, func(work string) error {
		if _, err := requireSpace(ctx, t, work, e); err != nil {
			return err
		}
		return t.extract(ctx, e, work)
	})
}

// requireSpace keeps a restore from filling a volume that is in use. CephFS even lets it exceed the volume's size. Sparse files count with
// their full size, as they do for that limit.
func requireSpace(ctx context.Context, t Tree, root string, entries ...Entry) (needed storage.Bytes, err error) {
	for _, e := range entries {
		if e.Type != Dir {
			needed += e.Size
			continue
		}
		err = cmp.Or(err, t.walk(ctx, e.Path, true, func(member Entry) {
			if member.Type == File && member.Modified.IsZero() {
				member, _ = t.Stat(ctx, member.Path) // the copy reports a file that cannot be read
			}
			needed += member.Size
		}))
	}
	free, unknown := freeSpace(root)
	if err = cmp.Or(err, unknown); err == nil && needed > free {
		err = fault.New(fault.Exhausted, "nothing was restored, because the files need %s and the destination has %s free: add space, or "+
			"choose another one", needed, free)
	}
	return needed, err
}

func freeSpace(root string) (storage.Bytes, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(root, &stat)
	return storage.Bytes(stat.Bavail) * storage.Bytes(stat.Frsize), err
}

// reportProgress measures by the volume's free space until stop returns, because cp reports nothing.
func (to Destination) reportProgress(total storage.Bytes) (stop func()) {
	before, err := freeSpace(to.Root)
	if err != nil || to.Progress == nil {
		return func() {}
	}
	stopping := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for {
			if free, err := freeSpace(to.Root); err == nil {
				to.Progress(min(total, max(0, before-free)), total)
			}
			select {
			case <-stopping:
				return
			case <-time.After(time.Second):
			}
		}
	})
	return func() { close(stopping); reporter.Wait() }
}

// openPrivate opens a directory that no other user can enter, and creates it if needed.
func openPrivate(name string) (*os.File, error) {
	if err := os.Mkdir(name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	dir, err := os.OpenFile(name, unix.O_DIRECTORY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &stat); err != nil || int(stat.Uid) != os.Geteuid() || stat.Mode&0o077 != 0 {
		return nil, errors.Join(err, dir.Close(),
			fault.New(fault.Exists, "the volume's folder %s is open to other users: delete it", filepath.Base(name)))
	}
	return dir, nil
}

//nolint:gosec // only root can reach the directory, so no link can appear during the walk
func removePrivileges(ctx context.Context, dir string) (count int, _ error) {
	err := filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		const setID, capabilities = fs.ModeSetuid | fs.ModeSetgid, "security.capability"
		switch {
		case err != nil:
			return err
		case info.Mode()&fs.ModeDevice != 0:
			count++
			return os.Remove(name)
		case !info.Mode().IsRegular():
			return ctx.Err()
		}
		if _, missing := unix.Lgetxattr(name, capabilities, nil); missing == nil {
			err = unix.Lremovexattr(name, capabilities)
		} else if info.Mode()&setID == 0 {
			return nil
		}
		count++
		return errors.Join(err, os.Chmod(name, info.Mode()&^setID))
	})
	return count, err
}

// Seal makes the kernel refuse to follow symbolic links on one writable mount of a volume. A forged backup could otherwise make restic
// write through a link.
func Seal(point string) error {
	const flags, reported = unix.MS_NOSYMFOLLOW | unix.MS_NOSUID | unix.MS_NODEV, 0x2000 // ST_NOSYMFOLLOW
	var stat unix.Statfs_t
	if err := cmp.Or(unix.Mount("", point, "", unix.MS_REMOUNT|unix.MS_BIND|flags, ""), unix.Statfs(point, &stat)); err != nil {
		return fmt.Errorf("remount the volume with nosymfollow: %w", err)
	}
	if stat.Flags&reported == 0 {
		return fault.New(fault.Unsupported, "a restore from the web page needs Linux 5.10 or later: use `holdfast backup restore`")
	}
	return nil
}

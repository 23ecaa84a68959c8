package shareserver

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/smbfiles"
)

// inspector does the recurring work on a mounted volume. Its calls block while CephFS does.
type inspector struct {
	// root is the open top directory, or 0. Unlike the mount point, it never refers to the directory below the mount.
	root      int
	versions  *versions
	snapshots []snapshot
	wasEmpty  *bool // the decision for share.IfEmpty, until the holder has stored it
}

// preparation is the wanted treatment of a volume's files.
type preparation int

const (
	noSMB preparation = iota
	keepFiles
	undecided
	prepareIfEmpty
	prepareReadable
	prepareAll
)

func preparationOf(s share.Share) preparation {
	switch {
	case s.SMB == nil:
		return noSMB
	case len(s.SMB.Write) == 0 || s.Prepare != nil && !*s.Prepare:
		return keepFiles
	case s.Prepare != nil:
		return prepareAll
	case s.Default == share.WasEmpty:
		return prepareReadable
	case s.Default == share.IfEmpty:
		return prepareIfEmpty
	}
	return undecided
}

type measurement struct {
	err   error // why the volume cannot be used
	space storage.Space
	pool  string // "" if unknown

	preparation  preparation
	scope        smbfiles.Scope
	lacksEarlier bool  // the snapshots from before a rollback are not mounted yet
	versionsErr  error // why Previous Versions are missing
}

var errNotMounted = errors.New("it is not mounted")

// openMount returns a descriptor that sends no request to ceph-fuse when it is closed.
func openMount(dir string) (int, error) {
	fd, err := unix.Open(dir, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(fd, &fs); err != nil || fs.Type != unix.FUSE_SUPER_MAGIC {
		unix.Close(fd)
		return 0, cmp.Or(err, errNotMounted)
	}
	return fd, nil
}

func (i *inspector) rootPath() string { return fmt.Sprintf("/proc/self/fd/%d/.", i.root) }

func (i *inspector) close() {
	_ = i.versions.update(nil) // the next update reports what is left
	if i.root != 0 {
		unix.Close(i.root)
	}
	i.root, i.snapshots = 0, nil
}

func (i *inspector) measure(s share.Share, dir, earlierDir string) (got measurement) {
	got.space, got.pool, got.err = i.readSpace(dir)
	if got.err != nil {
		return got
	}
	got.preparation = preparationOf(s)
	got.scope = i.scopeOf(got.preparation)
	snapshots, err := listSnapshots(dir)
	if err == nil && s.NFS != nil {
		i.announce(snapshots)
	}
	if s.SMB == nil || err != nil {
		got.versionsErr = err
		return got
	}
	if len(s.Volume.Earlier) > 0 {
		var earlier []snapshot
		earlier, err = listEarlier(earlierDir, s.Volume.Earlier)
		snapshots, got.lacksEarlier = append(earlier, snapshots...), errors.Is(err, errNotMounted)
	}
	got.versionsErr = cmp.Or(i.versions.update(snapshots), err)
	return got
}

// scopeOf opens private files only if the administrator has requested that.
func (i *inspector) scopeOf(p preparation) smbfiles.Scope {
	if p == prepareIfEmpty && i.wasEmpty == nil {
		isEmpty, _ := smbfiles.PrepareIfEmpty(i.rootPath()) // the watcher repeats the preparation, and reports its failure
		i.wasEmpty = &isEmpty
	}
	switch {
	case p == prepareAll:
		return smbfiles.AllFiles
	case p == prepareReadable || p == prepareIfEmpty && *i.wasEmpty:
		return smbfiles.ReadableFiles
	}
	return smbfiles.NoFiles
}

func listEarlier(dir string, subvolumes []string) ([]snapshot, error) {
	fd, err := openMount(dir)
	if err != nil {
		return nil, errNotMounted
	}
	unix.Close(fd)
	return listEarlierSnapshots(dir, subvolumes)
}

func (i *inspector) readSpace(dir string) (space storage.Space, pool string, err error) {
	fd, err := openMount(dir)
	if err != nil {
		return space, "", err
	}
	if i.root == 0 {
		i.root = fd
	} else {
		unix.Close(fd)
	}
	var fs unix.Statfs_t
	value := make([]byte, 256)
	_, err = unix.Getxattr(dir, "ceph.dir.rbytes", value) // the client always queries the MDS for this one
	if err = cmp.Or(err, unix.Fstatfs(i.root, &fs)); err != nil {
		return space, "", err
	}
	if n, err := unix.Getxattr(dir, "ceph.dir.layout.pool", value); err == nil {
		pool = string(value[:n])
	}
	block := storage.Bytes(fs.Frsize)
	return storage.Space{Total: storage.Bytes(fs.Blocks) * block, Free: storage.Bytes(fs.Bavail) * block}, pool, nil
}

// announce makes NFS clients read .snap again after the snapshots have changed. With Ceph 16, .snap has the change attribute of its parent.
func (i *inspector) announce(snapshots []snapshot) {
	if slices.Equal(snapshots, i.snapshots) && i.snapshots != nil {
		return
	}
	atime, mtime := unix.Timespec{Nsec: unix.UTIME_NOW}, unix.Timespec{Nsec: unix.UTIME_OMIT}
	if unix.UtimesNanoAt(unix.AT_FDCWD, i.rootPath(), []unix.Timespec{atime, mtime}, 0) == nil { // otherwise the next call repeats it
		i.snapshots = append([]snapshot{}, snapshots...)
	}
}

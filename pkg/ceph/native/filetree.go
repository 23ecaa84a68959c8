package native

import (
	"context"
	"errors"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

var _ filetree.Opener = (*subvolumes)(nil)

const (
	// stopTimeout is how long doPatiently waits for work whose context is done.
	stopTimeout = 30 * time.Second
	// dataCache limits the memory for the data of files. Ceph's default is 200 MiB.
	dataCache = 32 * storage.MiB
)

// doPatiently is like do, for work that notices when ctx is done. It waits for the work, unless a call into Ceph hangs.
func (s *subvolumes) doPatiently(ctx context.Context, what string, work func() error) error {
	patient, abandon := context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopTimeout, abandon) })()
	return do(patient, s.cluster, what, work)
}

func (s *subvolumes) WithFiles(ctx context.Context, dir string, work func(filetree.Tree) error) error {
	var result error
	err := s.doPatiently(ctx, "open the volume's files", func() error {
		for option, size := range map[string]storage.Bytes{"client_oc_size": dataCache, "client_oc_max_dirty": dataCache / 2} {
			if err := s.cluster.conn.SetConfigOption(option, strconv.FormatInt(int64(size), 10)); err != nil {
				return err
			}
		}
		snapshots := snapshotMounts{func() (*cephfs.MountInfo, error) { return s.mountAt(dir) }, map[string]*cephfs.MountInfo{}}
		defer snapshots.close()
		fs, err := s.mountAt(dir)
		if err != nil {
			return err
		}
		defer unmount(fs)
		result = work(fileTree{fs, snapshots})
		return nil
	})
	if err != nil {
		return err
	}
	if errno(result) == syscall.ESHUTDOWN {
		s.cluster.forget()
	}
	return classify(result)
}

type fileTree struct {
	fs        *cephfs.MountInfo
	snapshots snapshotMounts
}

func entryOf(name string, s *cephfs.CephStatx) filetree.Entry {
	return filetree.Entry{
		Name: name, Mode: uint32(s.Mode), UID: s.Uid, GID: s.Gid, Links: s.Nlink, Inode: uint64(s.Inode), Size: s.Size, Device: s.Rdev,
		Modified: filetree.Time{Seconds: s.Mtime.Sec, Nanoseconds: s.Mtime.Nsec},
		Changed:  filetree.Time{Seconds: s.Ctime.Sec, Nanoseconds: s.Ctime.Nsec},
	}
}

func (t fileTree) Stat(path string) (filetree.Entry, error) {
	fs, path, err := t.resolve(path)
	if err != nil {
		return filetree.Entry{}, err
	}
	stat, err := fs.Statx(path, cephfs.StatxBasicStats, cephfs.AtSymlinkNofollow)
	if err != nil {
		return filetree.Entry{}, classify(err)
	}
	return entryOf("", stat), nil
}

func (t fileTree) List(dir string, fn func(filetree.Entry) error) error {
	fs, dir, err := t.resolve(dir)
	if err != nil {
		return err
	}
	return listEntries(fs, dir, fn)
}

// listEntries gets each entry's attributes with a stat of its own. Those of ReadDirPlus are the last ones that the MDS knows, so they lack
// what another client has in its cache, even in a snapshot. A stat waits for that client.
func listEntries(fs *cephfs.MountInfo, dir string, fn func(filetree.Entry) error) (err error) {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, d.Close()) }()
	for {
		entry, err := d.ReadDir()
		if entry == nil || err != nil {
			return err
		}
		if entry.Name() == "." || entry.Name() == ".." {
			continue
		}
		stat, err := fs.Statx(dir+"/"+entry.Name(), cephfs.StatxBasicStats, cephfs.AtSymlinkNofollow)
		if err == nil {
			err = fn(entryOf(entry.Name(), stat))
		}
		if err != nil {
			return err
		}
	}
}

func (t fileTree) Readlink(path string) (string, error) {
	fs, path, err := t.resolve(path)
	if err != nil {
		return "", err
	}
	return fs.Readlink(path)
}

func (t fileTree) Xattrs(path string) (map[string]string, error) {
	fs, path, err := t.resolve(path)
	if err != nil {
		return nil, err
	}
	names, err := fs.LlistXattr(path)
	if err != nil {
		return nil, err
	}
	all := map[string]string{}
	for _, name := range names {
		if name == "" {
			continue
		}
		value, err := fs.LgetXattr(path, name)
		if err != nil && errno(err) != syscall.ENODATA { // libcephfs reports an empty value so
			return nil, err
		}
		all[name] = string(value)
	}
	return all, nil
}

func (t fileTree) Open(path string, flags int) (filetree.File, error) {
	fs, path, err := t.resolve(path)
	if err != nil {
		return nil, err
	}
	file, err := fs.Open(path, flags|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	return file, nil
}

func (t fileTree) Create(path string, e filetree.Entry, target string) error {
	switch e.Type() {
	case filetree.Directory:
		return t.fs.MakeDir(path, 0o700)
	case filetree.Symlink:
		return t.fs.Symlink(target, path)
	}
	return t.fs.Mknod(path, uint16(e.Mode), uint16(e.Device))
}

func (t fileTree) Link(existing, path string) error { return t.fs.Link(existing, path) }

func (t fileTree) Remove(path string, isDirectory bool) error {
	if isDirectory {
		return t.fs.RemoveDir(path)
	}
	return t.fs.Unlink(path)
}

func (t fileTree) Sync() error { return t.fs.SyncFs() }

func (t fileTree) Chown(path string, uid, gid uint32) error { return t.fs.Lchown(path, uid, gid) }

func (t fileTree) SetModeAndTime(path string, mode uint32, modified filetree.Time) error {
	file, err := t.fs.Open(path, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return err
	}
	at := cephfs.Timespec{Sec: modified.Seconds, Nsec: modified.Nanoseconds}
	return errors.Join(file.Fchmod(mode&^filetree.TypeMask), file.Futimens([]cephfs.Timespec{at, at}), file.Close())
}

func (t fileTree) SetXattr(path, name, value string) error {
	return t.fs.LsetXattr(path, name, []byte(value), cephfs.XattrDefault)
}

func (t fileTree) RemoveXattr(path, name string) error { return t.fs.LremoveXattr(path, name) }

func (t fileTree) Usage(dir string) (uint64, error) {
	text, err := t.fs.GetXattr(dir, "ceph.dir.rbytes")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(string(text), 10, 64)
}

func (t fileTree) SetQuota(dir string, bytes uint64) error {
	return t.SetXattr(dir, subvolumedir.QuotaBytes, strconv.FormatUint(bytes, 10))
}

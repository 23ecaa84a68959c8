// Package subvolumedir changes CephFS subvolumes through the file system, in the format of the manager's volumes module. That module runs
// one command at a time, so this is faster. The module still lists, describes and deletes these subvolumes.
//
// Invariant: a function changes only a subvolume whose metadata file is byte for byte that of a plain, complete subvolume in version 2 of
// the module's format (pybind/mgr/volumes/fs/operations/versions/subvolume_v2.py). For any other, it returns ErrUnknown.
//
// The module's lock does not cover this package. The caller must not snapshot a subvolume while it is being removed, in either way.
// Snapshots are always removed by the module, because the removal of the last one may have to remove the subvolume under that lock.
package subvolumedir

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

const (
	// Root is the directory of the volumes module.
	Root = "/volumes"
	// QuotaBytes is the attribute that limits the size of a directory's files.
	QuotaBytes = "ceph.quota.max_bytes"

	metaFile    = ".meta"
	maxMetaSize = 64 << 10
	trashDir    = "_deleting"
)

// ErrUnknown means that the manager must do the operation, because the subvolume is missing or not a plain one.
var ErrUnknown = errors.New("the subvolume is not in the plain format that Holdfast knows")

var uuidLine = regexp.MustCompile(`/([0-9a-f-]{36})\n`)

// Subvolume names a subvolume in a mount of Root.
type Subvolume struct {
	Volumes     libcephfs.Inode // Root
	Group, Name string
}

// path returns the path of the subvolume's files. They are in a directory whose name is a UUID.
func (s Subvolume) path(uuid string) string { return path.Join(Root, s.Group, s.Name, uuid) }

func (s Subvolume) meta(uuid string) string {
	return "[GLOBAL]\nversion = 2\ntype = subvolume\npath = " + s.path(uuid) + "\nstate = complete\n\n"
}

// references releases the inodes of one operation together.
type references []libcephfs.Inode

func (r *references) release() {
	for _, inode := range *r {
		inode.Release()
	}
}

// lookup returns ErrUnknown if the entry is missing or has another type.
func (r *references) lookup(dir libcephfs.Inode, name string, fileType uint32) (libcephfs.Inode, libcephfs.Stat, error) {
	inode, stat, err := dir.Lookup(name)
	if err == nil {
		*r = append(*r, inode)
	}
	if errors.Is(err, syscall.ENOENT) || err == nil && stat.Type() != fileType {
		err = ErrUnknown
	}
	return inode, stat, err
}

// walk looks up a series of directories.
func (r *references) walk(dir libcephfs.Inode, names ...string) (_ libcephfs.Inode, err error) {
	for _, name := range names {
		if dir, _, err = r.lookup(dir, name, syscall.S_IFDIR); err != nil {
			break
		}
	}
	return dir, err
}

// readMeta reads the metadata file of a subvolume's directory.
func (r *references) readMeta(base libcephfs.Inode) (string, error) {
	inode, stat, err := r.lookup(base, metaFile, syscall.S_IFREG)
	if err != nil || stat.Size == 0 || stat.Size > maxMetaSize {
		return "", cmp.Or(err, ErrUnknown)
	}
	file, err := inode.Open(os.O_RDONLY)
	if err != nil {
		return "", err
	}
	text := make([]byte, stat.Size)
	err = errors.Join(file.Read(text, 0), file.Close())
	return string(text), err
}

// opened is a subvolume in the known format.
type opened struct {
	references
	group, base libcephfs.Inode
	uuid        string
}

// with checks the format, and calls fn unless the caller has given up meanwhile.
func (s Subvolume) with(ctx context.Context, fn func(*opened) error) (err error) {
	o := &opened{}
	defer o.release()
	if o.group, err = o.walk(s.Volumes, s.Group); err != nil {
		return err
	}
	if o.base, err = o.walk(o.group, s.Name); err != nil {
		return err
	}
	meta, err := o.readMeta(o.base)
	match := uuidLine.FindStringSubmatch(meta)
	if err != nil || match == nil || meta != s.meta(match[1]) {
		return cmp.Or(err, ErrUnknown)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	o.uuid = match[1]
	return fn(o)
}

// Check returns nil if the subvolume has the format that Create writes.
func (s Subvolume) Check(ctx context.Context) error {
	return s.with(ctx, func(*opened) error { return nil })
}

// SetQuota returns when the quota is stored. It returns ErrUnknown if the files are larger.
func (s Subvolume) SetQuota(ctx context.Context, size storage.Bytes) error {
	return s.with(ctx, func(o *opened) error {
		files, stat, err := o.lookup(o.base, o.uuid, syscall.S_IFDIR)
		if err != nil || size <= 0 || uint64(size) < stat.Size { // a directory's size is that of all files below it
			return cmp.Or(err, ErrUnknown)
		}
		return setQuota(files, size)
	})
}

func setQuota(files libcephfs.Inode, size storage.Bytes) error {
	return files.SetXattr(QuotaBytes, strconv.FormatInt(int64(size), 10))
}

// EnsureSnapshot returns when the snapshot is stored.
func (s Subvolume) EnsureSnapshot(ctx context.Context, name string) error {
	return s.with(ctx, func(o *opened) error {
		snapshots, err := o.walk(o.base, ".snap")
		if err != nil {
			return err
		}
		if _, err = o.makeDir(snapshots, name, 0o755); errors.Is(err, syscall.EEXIST) {
			return nil
		}
		return err
	})
}

func (r *references) makeDir(parent libcephfs.Inode, name string, mode uint32) (libcephfs.Inode, error) {
	dir, err := parent.MakeDir(name, mode)
	if err == nil {
		*r = append(*r, dir)
	}
	return dir, err
}

// Snapshots lists the subvolume's snapshots.
func (s Subvolume) Snapshots(ctx context.Context) (names []string, err error) {
	err = s.with(ctx, func(o *opened) (err error) {
		names, err = o.snapshotsOf(o.base)
		return err
	})
	return names, err
}

func (r *references) snapshotsOf(base libcephfs.Inode) (names []string, err error) {
	dir, err := r.walk(base, ".snap")
	if err != nil {
		return nil, err
	}
	err = dir.List(func(name string, _ bool) error {
		if !strings.HasPrefix(name, "_") { // that is a snapshot of a parent directory
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// Remove moves a subvolume to the module's trash, for Purge. It returns ErrUnknown if the subvolume has snapshots.
func (s Subvolume) Remove(ctx context.Context) error {
	return s.with(ctx, func(o *opened) error {
		if snapshots, err := o.snapshotsOf(o.base); err != nil || len(snapshots) > 0 {
			return cmp.Or(err, ErrUnknown)
		}
		// The module lists there the Ceph users that it has created for the subvolume. It goes first, because nothing else would remove it.
		if err := s.Volumes.Unlink("_" + s.Group + ":" + s.Name + metaFile); err != nil && !errors.Is(err, syscall.ENOENT) {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := s.moveToTrash(o.group, s.Name, o.uuid); err != nil {
			return err
		}
		if err := s.Volumes.Mount().Sync(); err != nil {
			return err
		}
		// Sync also succeeds if the MDS has dropped the session with the rename. The lookup then reaches the MDS.
		if _, err := o.walk(o.group, s.Name); !errors.Is(err, ErrUnknown) {
			return cmp.Or(err, ErrUnknown)
		}
		return nil
	})
}

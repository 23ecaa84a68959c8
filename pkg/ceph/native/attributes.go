package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path"
	"strings"
	"sync"
	"syscall"

	"github.com/ceph/go-ceph/cephfs"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// attributeCopy walks a snapshot depth first. Each step may be repeated.
type attributeCopy struct {
	group    *subvolumes
	from, to string // relative to the group's directory

	mu      sync.Mutex // a step may outlast the call that started it
	pending []pendingEntry
	linked  map[cephfs.Inode]string // the first name of each file that has several
	inexact int
}

type pendingEntry struct {
	name   string // relative to the volume's root
	listed bool   // the directory's entries have been added
}

func (s *subvolumes) directory() string { return path.Join(subvolumeRoot, s.group) }

func (s *subvolumes) CopyAttributes(snapshot, clone string) ceph.AttributeCopy {
	return &attributeCopy{
		group: s, from: strings.TrimPrefix(snapshot, s.directory()), to: strings.TrimPrefix(clone, s.directory()),
		pending: []pendingEntry{{name: "."}}, linked: map[cephfs.Inode]string{},
	}
}

func (c *attributeCopy) Continue(ctx context.Context) (int, error) {
	return call(ctx, c.group.cluster, "copy the attributes of a snapshot's files", func() (int, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		fs, err := c.group.mountAt(c.group.directory(), smallCache)
		if err != nil {
			return 0, err
		}
		defer unmount(fs)
		for len(c.pending) > 0 {
			if err := ctx.Err(); err != nil {
				return 0, err
			}
			if err := c.step(fs); err != nil {
				return 0, err
			}
		}
		return c.inexact, fs.SyncFs()
	})
}

// step lists a directory, or completes an entry. A directory is completed after its entries, because these change its times.
func (c *attributeCopy) step(fs *cephfs.MountInfo) error {
	last := len(c.pending) - 1
	entry := c.pending[last]
	from := path.Join(c.from, entry.name)
	stat, err := fs.Statx(from, cephfs.StatxBasicStats, cephfs.AtSymlinkNofollow)
	if err == nil && stat.Mode&syscall.S_IFMT == syscall.S_IFDIR && !entry.listed {
		var names []string
		if names, err = readDir(fs, from); err == nil {
			c.pending[last].listed = true
			for _, name := range names {
				c.pending = append(c.pending, pendingEntry{name: path.Join(entry.name, name)})
			}
			return nil
		}
	} else if err == nil {
		err = c.complete(fs, entry.name, stat)
	}
	// A user that is restricted to a path cannot read the snapshot of a file that was deleted since.
	if errors.Is(err, errInexact) || errno(err) == syscall.EACCES && last > 0 {
		c.inexact++
	} else if err != nil {
		return fmt.Errorf("%q: %w", entry.name, err)
	}
	c.pending = c.pending[:last]
	return nil
}

var errInexact = errors.New("the entry cannot be copied exactly")

func (c *attributeCopy) complete(fs *cephfs.MountInfo, name string, stat *cephfs.CephStatx) error {
	kind, to := stat.Mode&syscall.S_IFMT, path.Join(c.to, name)
	if first := c.linked[stat.Inode]; first != "" && first != name {
		if err := fs.Unlink(to); err != nil && errno(err) != syscall.ENOENT {
			return err
		}
		return fs.Link(path.Join(c.to, first), to)
	}
	if kind != syscall.S_IFREG && kind != syscall.S_IFDIR && kind != syscall.S_IFLNK {
		if err := createSpecialFile(fs, to, stat); err != nil {
			return err
		}
	}
	if err := copyXattrs(fs, path.Join(c.from, name), to); err != nil {
		return err
	}
	if kind != syscall.S_IFDIR && stat.Nlink > 1 {
		c.linked[stat.Inode] = name
	}
	if kind == syscall.S_IFLNK { // it cannot be opened, and Ceph has set its times to the second
		return nil
	}
	file, err := fs.Open(to, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(file.Futimens([]cephfs.Timespec{stat.Atime, stat.Mtime}), file.Close())
}

func createSpecialFile(fs *cephfs.MountInfo, name string, stat *cephfs.CephStatx) error {
	if stat.Rdev > math.MaxUint16 { // the limit of go-ceph; Ceph stores a device's major number above 20 bits
		return errInexact
	}
	if err := fs.Mknod(name, stat.Mode, uint16(stat.Rdev)); err != nil && errno(err) != syscall.EEXIST {
		return err
	}
	return cmp.Or(fs.Lchown(name, stat.Uid, stat.Gid), fs.Chmod(name, uint32(stat.Mode&^syscall.S_IFMT)))
}

func copyXattrs(fs *cephfs.MountInfo, from, to string) error {
	names, err := fs.LlistXattr(from)
	if err != nil {
		return err
	}
	for _, name := range names {
		if name == "" || strings.HasPrefix(name, "ceph.") { // quotas and layouts belong to the new subvolume
			continue
		}
		value, err := fs.LgetXattr(from, name)
		if err == nil {
			err = fs.LsetXattr(to, name, value, cephfs.XattrDefault)
		}
		if err != nil {
			return fmt.Errorf("attribute %q: %w", name, err)
		}
	}
	return nil
}

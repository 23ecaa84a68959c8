package native

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/ceph/go-ceph/cephfs"
)

// mountAt mounts a directory as the root user.
func (s *subvolumes) mountAt(dir string) (*cephfs.MountInfo, error) {
	fs, err := cephfs.CreateFromRados(s.cluster.conn)
	if err != nil {
		return nil, err
	}
	root := cephfs.NewUserPerm(0, 0, nil)
	defer root.Destroy()
	for _, step := range []func() error{
		func() error { return fs.SetConfigOption("client_cache_size", strconv.Itoa(comparingCache)) },
		func() error { return fs.SelectFilesystem(s.filesystem) },
		fs.Init,
		func() error { return fs.SetMountPerms(root) },
		func() error { return fs.MountWithRoot(dir) },
	} {
		if err := step(); err != nil {
			return nil, errors.Join(fmt.Errorf("mount %s of file system %s: %w", dir, s.filesystem, err), fs.Release())
		}
	}
	return fs, nil
}

// unmount closes a mount that has no unwritten data.
func unmount(fs *cephfs.MountInfo) { _ = errors.Join(fs.Unmount(), fs.Release()) }

func readDir(fs *cephfs.MountInfo, dir string) (names []string, err error) {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return nil, err
	}
	for {
		entry, err := d.ReadDir()
		if entry == nil || err != nil {
			return names, errors.Join(err, d.Close())
		}
		if name := entry.Name(); name != "." && name != ".." {
			names = append(names, name)
		}
	}
}

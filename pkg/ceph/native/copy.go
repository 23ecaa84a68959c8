package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"unsafe"
	"uuid"

	"github.com/ceph/go-ceph/rados"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
	"github.com/holdfast-storage/holdfast/pkg/ceph/treecopy"
)

func (s *subvolumes) libcephfs(conn *rados.Conn) libcephfs.Filesystem {
	return libcephfs.Filesystem{Cluster: unsafe.Pointer(conn.Cluster()), Name: s.filesystem} //nolint:gosec // a rados_t, for another cgo package
}

// copySessions returns the names of the two sessions of the copy into a subvolume.
func copySessions(name string) (source, target string) { return name + "-source", name + "-target" }

func (s *subvolumes) Copy(ctx context.Context, spec ceph.CopySpec, progress *ceph.CopyProgress) error {
	return s.doPatiently(ctx, fmt.Sprintf("copy snapshot %s of subvolume %s", spec.From.Snapshot, spec.From.Subvolume), func() error {
		conn, err := s.connectForFiles(ctx, true, [2]string{"client_cache_size", treecopy.CacheSize},
			[2]string{"client_cache_mid", treecopy.CacheMid})
		if err != nil {
			return err
		}
		c := &copyMounts{conn: conn, fs: s.libcephfs(conn)}
		if err = c.mount(path.Join(s.directory(), spec.From.Subvolume), spec); err == nil {
			err = c.copySnapshot(ctx, spec, s.cluster.dialer.buffers, progress)
		}
		if err == nil { // unmounting waits up to a second for a timer of libcephfs, and nothing is left to store
			s.cluster.dialer.calls.Go(c.close)
			return nil
		}
		c.close()
		if errno(err) == syscall.ESHUTDOWN { // without the number, which would condemn the shared connection
			return fault.New(fault.Unavailable, "the MDS has evicted the copy's client: %v", err)
		}
		return err
	})
}

// connectForFiles opens a connection, because libcephfs' options apply to all mounts of one. It has the user's current caps, which it
// checks on the data pool: from Ceph 18 on, the MDS does not respond to a user without any. A client has only the RADOS namespace of its
// group, which is enough if isForGroup is set.
func (s *subvolumes) connectForFiles(ctx context.Context, isForGroup bool, options ...[2]string) (*rados.Conn, error) {
	list, err := s.cluster.Filesystems(ctx)
	i := slices.IndexFunc(list, func(f ceph.Filesystem) bool { return f.Name == s.filesystem && len(f.DataPools) > 0 })
	if i < 0 {
		return nil, cmp.Or(err, fault.New(fault.NotFound, "file system %s does not exist", s.filesystem))
	}
	conn, err := s.cluster.dialer.connect(s.cluster.to, s.cluster.as, s.cluster.dialer.timeouts.Mon, options...)
	if err != nil {
		return nil, err
	}
	pool, err := conn.OpenIOContext(list[i].DataPools[0])
	if err == nil {
		if _, err = pool.Stat("none"); errno(err) == syscall.EPERM && isForGroup {
			pool.SetNamespace(s.group)
			_, err = pool.Stat("none")
		}
		pool.Destroy()
	}
	if err != nil && errno(err) != syscall.ENOENT {
		conn.Shutdown()
		return nil, fmt.Errorf("read pool %s: %w", list[i].DataPools[0], err)
	}
	return conn, nil
}

func (s *subvolumes) CheckCopyCaps(ctx context.Context) error {
	return do(ctx, s.cluster, "check the caps for the files of "+s.filesystem, func() error {
		conn, err := s.connectForFiles(ctx, true)
		if err == nil {
			conn.Shutdown()
		}
		return err
	})
}

// copyMounts are the mounts of one copy: the source's whole subvolume, and the target's root.
type copyMounts struct {
	conn              *rados.Conn
	fs                libcephfs.Filesystem
	subvolume, target treecopy.Tree
}

func (c *copyMounts) mount(source string, spec ceph.CopySpec) error {
	var err error
	open := func(tree *treecopy.Tree, dir, session string) {
		if err != nil {
			return
		}
		if tree.Mount, err = c.fs.Mount(dir, session); err != nil {
			err = fmt.Errorf("mount %s of file system %s: %w", dir, c.fs.Name, err)
			return
		}
		tree.Root, err = tree.Mount.Root()
	}
	sourceSession, targetSession := copySessions(spec.Name)
	open(&c.subvolume, source, sourceSession)
	open(&c.target, spec.Path, targetSession)
	return err
}

func (c *copyMounts) close() {
	var both sync.WaitGroup
	for _, mount := range []*libcephfs.Mount{c.subvolume.Mount, c.target.Mount} {
		if mount != nil {
			both.Go(mount.Close)
		}
	}
	both.Wait()
	c.conn.Shutdown()
}

// copySnapshot leaves its few inodes to the unmount, which releases them.
func (c *copyMounts) copySnapshot(ctx context.Context, spec ceph.CopySpec, buffers *treecopy.Buffers, progress *ceph.CopyProgress) error {
	subvolume, target := c.subvolume, c.target
	snapshots, _, err := subvolume.Root.Lookup(".snap")
	if err != nil {
		return err
	}
	files, err := filesOfSnapshot(snapshots, spec.From.Snapshot)
	if err != nil {
		return err
	}
	quota, quotaErr := sizeAttribute(files, subvolumedir.QuotaBytes)
	total, totalErr := sizeAttribute(files, "ceph.dir.rbytes")
	if err := cmp.Or(quotaErr, totalErr); err != nil {
		return err
	}
	progress.Total.Store(int64(total))
	err = treecopy.Copy(ctx, treecopy.Tree{Mount: subvolume.Mount, Root: files}, target, buffers, progress)
	if err := cmp.Or(ctx.Err(), checkSnapshotExists(snapshots, spec.From.Snapshot), err); err != nil {
		return err
	}
	if err := target.Mount.Sync(); err != nil {
		return err
	}
	// The quota marks the copy as complete, so it is never 0.
	quota = cmp.Or(max(quota, spec.Quota), storage.Bytes(progress.Bytes.Load())+storage.GiB)
	return cmp.Or(target.Root.SetXattr(subvolumedir.QuotaBytes, strconv.FormatInt(int64(quota), 10)), target.Mount.Sync())
}

// filesOfSnapshot finds the volume's root as the manager does: it is the entry whose name is a UUID (subvolume_v2.py, snapshot_data_path).
func filesOfSnapshot(snapshots libcephfs.Inode, name string) (none libcephfs.Inode, err error) {
	snapshot, _, err := snapshots.Lookup(name)
	if err != nil {
		return none, err
	}
	names, err := namesIn(snapshot)
	names = slices.DeleteFunc(names, func(name string) bool {
		_, err := uuid.Parse(name)
		return err != nil
	})
	if err != nil || len(names) != 1 {
		return none, cmp.Or(err,
			fault.New(fault.Unsupported, "the subvolume has an unknown layout: `ceph fs subvolume snapshot clone` copies it"))
	}
	files, _, err := snapshot.Lookup(names[0])
	return files, err
}

// checkSnapshotExists is needed because the files of a deleted snapshot may seem empty or missing. Only a listing is sure to reach the MDS.
func checkSnapshotExists(snapshots libcephfs.Inode, name string) error {
	names, err := namesIn(snapshots)
	if err == nil && !slices.Contains(names, name) {
		return errSnapshotDeleted(name)
	}
	return err
}

func namesIn(dir libcephfs.Inode) (names []string, err error) {
	err = dir.List(func(name string, _ bool) error {
		names = append(names, name)
		return nil
	})
	return names, err
}

// sizeAttribute returns 0 for an attribute that is not set.
func sizeAttribute(dir libcephfs.Inode, name string) (storage.Bytes, error) {
	text, err := dir.Xattr(name)
	size, invalid := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
	return storage.Bytes(size), errors.Join(err, invalid)
}

func (s *subvolumes) EvictCopier(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, s.cluster.dialer.timeouts.Mon)
	defer cancel()
	if err := s.cluster.awaitMDS(ctx, s.filesystem); err != nil { // libcephfs would wait forever
		return err
	}
	return do(ctx, s.cluster, "evict the clients that copy into subvolume "+name, func() error {
		conn, err := s.connectForFiles(ctx, true)
		if err != nil {
			return err
		}
		defer conn.Shutdown()
		return s.libcephfs(conn).Evict(copySessions(name))
	})
}

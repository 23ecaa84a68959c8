package native

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"syscall"
	"time"
	"uuid"

	"github.com/ceph/go-ceph/cephfs"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

const (
	// subvolumeRoot is the directory of the manager's volumes module.
	subvolumeRoot = "/volumes"
	// stagingArea is where subvolumes are assembled. It belongs to no group, so the volumes module never sees an incomplete subvolume. If
	// the module saw a subvolume without a metadata file, it would permanently treat it as a subvolume from before Ceph 14.
	stagingArea = "/_index/.holdfast"
	// stagingAge is the age at which an entry of the staging area counts as the leftover of a crash.
	stagingAge = time.Hour
	metaFile   = ".meta" // the module's metadata file in a subvolume
	layoutPool = "ceph.dir.layout.pool"
)

// metaOf returns the module's metadata for a subvolume whose files are at path, in version 2 of its layout (Ceph 16.2 to 19.2:
// pybind/mgr/volumes/fs/operations/versions).
func metaOf(path string) string {
	return "[GLOBAL]\nversion = 2\ntype = subvolume\npath = " + path + "\nstate = complete\n\n"
}

// groupMount returns the mount that all users of the connection share.
func (s *subvolumes) groupMount() *groupMount {
	c := s.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	key := [2]string{s.filesystem, s.group}
	if c.groups[key] == nil {
		c.groups[key] = &groupMount{
			mount: s.mount, refusal: errors.New("the first subvolume must be created by the Ceph manager, " +
				"so that Holdfast can use it as a template"),
		}
	}
	return c.groups[key]
}

// smallCache is the number of entries that a mount caches. It is enough for 16 creations; see mountIdle.
const smallCache = 64

func (s *subvolumes) mount() (*cephfs.MountInfo, error) { return s.mountAt(subvolumeRoot, smallCache) }

// mountAt mounts a directory as the root user.
func (s *subvolumes) mountAt(dir string, cache int) (*cephfs.MountInfo, error) {
	fs, err := cephfs.CreateFromRados(s.cluster.conn)
	if err != nil {
		return nil, err
	}
	root := cephfs.NewUserPerm(0, 0, nil)
	defer root.Destroy()
	for _, step := range []func() error{
		func() error { return fs.SetConfigOption("client_cache_size", strconv.Itoa(cache)) },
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

// checkTemplate checks that a subvolume that the manager has just created matches the layout that CreateDirectly uses.
func (s *subvolumes) checkTemplate(ctx context.Context, name string) {
	group := s.groupMount()
	if !group.shouldInspect() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.cluster.dialer.timeouts.Connect)
	defer cancel()
	info, err := s.Info(ctx, name)
	if err == nil {
		err = do(ctx, s.cluster, "inspect subvolume "+name, func() error {
			fs, err := s.mount()
			if err != nil {
				return err
			}
			defer unmount(fs)
			if err := clearStaging(fs, time.Now().Add(-stagingAge)); err != nil {
				return err
			}
			return checkSameLayout(fs, path.Join("/", s.group, name), info.Path)
		})
	}
	group.accept(err)
}

// checkSameLayout returns an error if CreateDirectly would have created a different subvolume.
func checkSameLayout(fs *cephfs.MountInfo, outer, inner string) error {
	want := metaOf(inner)
	have, err := readFile(fs, path.Join(outer, metaFile), 2*len(want))
	if err != nil {
		return err
	}
	if have != want {
		return fault.New(fault.Unsupported, "this Ceph release stores subvolume metadata that Holdfast does not recognize: %q", have)
	}
	owner, err := fs.Statx(path.Dir(outer), cephfs.StatxBasicStats, 0)
	if err == nil && (owner.Uid != 0 || owner.Gid != 0) {
		err = fault.New(fault.Unsupported,
			"only the Ceph manager can create subvolumes in this group, because the group is owned by UID %d and GID %d instead of root",
			owner.Uid, owner.Gid)
	}
	return err
}

func (s *subvolumes) CreateDirectly(ctx context.Context, name string, spec ceph.SubvolumeSpec) (string, error) {
	group := s.groupMount()
	bounded, cancel := context.WithTimeout(ctx, s.cluster.dialer.timeouts.Mon)
	defer cancel()
	what := fmt.Sprintf("create a subvolume in %s/%s without the Ceph manager", s.filesystem, s.group)
	created, err := call(bounded, s.cluster, what, func() (string, error) {
		fs, err := group.enter()
		if err != nil {
			return "", err
		}
		defer group.leave(fs)
		created, err := write(bounded, fs.MountInfo, path.Join("/", s.group, name), spec)
		// Hide the error's class and errno: callers must not read them as the connection's state, or as proof that nothing was created.
		if err != nil {
			err = fault.New(fault.Unavailable, "%v", err)
			group.refuse(err)
		}
		return created, err
	})
	if err = timeoutError(ctx, bounded, "MDS", err); err != nil && !errors.Is(err, fault.Unsupported) {
		group.refuse(err) // every error pauses direct access, including a timeout
	}
	return created, err
}

// write creates a subvolume and returns the path of its files. It assembles the subvolume in the staging area and then renames it, so that
// the manager never sees an incomplete subvolume. Setting the quota waits for the MDS to flush its journal. It is done last, so that the
// flush covers all the other changes too.
func write(ctx context.Context, fs *cephfs.MountInfo, outer string, spec ceph.SubvolumeSpec) (string, error) {
	id := uuid.NewV4().String()
	staged, inner := path.Join(stagingArea, id), path.Join(outer, id)
	if spec.DataPool == "" { // the manager also sets the group's pool explicitly
		pool, err := fs.GetXattr(path.Dir(outer), layoutPool)
		if err != nil {
			return "", fmt.Errorf("read the data pool of the subvolume group: %w", err)
		}
		spec.DataPool = string(pool)
	}
	set := func(dir, name, value string) func() error {
		return func() error { return fs.SetXattr(dir, name, []byte(value), cephfs.XattrDefault) }
	}
	for _, step := range []func() error{
		func() error { return fs.MakeDir(staged, 0o755) },
		func() error { return fs.MakeDir(path.Join(staged, id), spec.Mode) },
		func() error {
			var work errgroup.Group // run in parallel, because each step waits for the journal
			work.Go(set(staged, "ceph.dir.subvolume", "1"))
			work.Go(func() error { return fs.Chmod(path.Join(staged, id), spec.Mode) }) // with ACLs, libcephfs applies a umask
			work.Go(set(path.Join(staged, id), layoutPool, spec.DataPool))
			work.Go(func() error { return writeFile(fs, path.Join(staged, metaFile), metaOf(subvolumeRoot+inner)) })
			return work.Wait()
		},
		func() error { return fs.Rename(staged, outer) },
		set(inner, quotaBytes, strconv.FormatInt(int64(spec.Size), 10)),
	} {
		if err := ctx.Err(); err != nil { // the caller has given up
			return "", err
		}
		if err := step(); err != nil {
			return "", err
		}
	}
	return subvolumeRoot + inner, nil
}

// clearStaging creates the staging area, and removes the entries that are older than the given time.
func clearStaging(fs *cephfs.MountInfo, before time.Time) error {
	for _, dir := range []string{path.Dir(stagingArea), stagingArea} {
		if err := fs.MakeDir(dir, 0o700); err != nil && errno(err) != syscall.EEXIST {
			return err
		}
	}
	names, err := readDir(fs, stagingArea)
	for _, id := range names {
		staged := path.Join(stagingArea, id)
		created, statErr := fs.Statx(staged, cephfs.StatxBtime, 0)
		if statErr != nil || time.Unix(created.Btime.Sec, created.Btime.Nsec).After(before) {
			continue // still in use, or already moved into place
		}
		_ = fs.Unlink(path.Join(staged, metaFile)) // either may be missing
		_ = fs.RemoveDir(path.Join(staged, id))
		err = errors.Join(err, fs.RemoveDir(staged))
	}
	return err
}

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

// writeFile creates a file and syncs it.
func writeFile(fs *cephfs.MountInfo, name, text string) error {
	f, err := fs.Open(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o640)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(text), 0)
	return errors.Join(err, f.Sync(), f.Close())
}

// readFile returns the first bytes of a file.
func readFile(fs *cephfs.MountInfo, name string, limit int) (string, error) {
	f, err := fs.Open(name, os.O_RDONLY, 0)
	if err != nil {
		return "", err
	}
	text := make([]byte, limit)
	n, err := f.ReadAt(text, 0)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return string(text[:n]), errors.Join(err, f.Close())
}

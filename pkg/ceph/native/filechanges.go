package native

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/ceph/go-ceph/cephfs"
	"github.com/ceph/go-ceph/rados"
	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// Each write gives a RADOS object a new version, and the clone that a snapshot keeps has the version of that time (PrimaryLogPG.cc,
// make_writeable). An object is therefore unchanged if a stat in both snapshots returns the same version. The MDS delays the stat of a file
// in a snapshot until the clients have flushed the data that belongs to that snapshot.

const (
	// comparingWorkers is the number of objects that are compared at a time.
	comparingWorkers = 16
	// objectsPerTask lets several workers share a large file.
	objectsPerTask = 256
	// comparingCache is the number of entries that libcephfs caches during a comparison, so that it finds a listed file without the MDS.
	comparingCache = 16384
	// maxInline is the largest file that may have its data in its inode. Ceph's default is 4 KiB, if inline_data is on at all.
	maxInline = 1 << 20
	// A volume's users decide about its files, so a comparison gives up beyond about 32 MiB for each of these.
	maxChangedFiles = 4 << 20
	maxPendingBytes = 32 << 20
)

// fileComparison is one call of ChangedFiles.
type fileComparison struct {
	cluster  *cluster
	fs       *cephfs.MountInfo
	ids      [2]rados.SnapID // of the earlier and the later snapshot
	tasks    chan objectTask
	progress *atomic.Int64

	pending      []string // the directories that are not listed yet
	pendingBytes int

	mu      sync.Mutex
	changed []uint64
}

// objectTask is a run of one file's objects.
type objectTask struct {
	inode, first, end uint64
	place             objectPlace
	mayBeInline       bool
	found             *atomic.Bool // a change in the file is known
}

type objectPlace struct{ pool, namespace string }

func (s *subvolumes) ChangedFiles(ctx context.Context, since, snapshot string, progress *atomic.Int64) (ceph.FileChanges, error) {
	inGroup := func(dir string) string { return path.Join("/", strings.TrimPrefix(dir, s.directory())) }
	since, snapshot = inGroup(since), inGroup(snapshot)
	return call(ctx, s.cluster, "compare two snapshots", func() (result ceph.FileChanges, err error) {
		fs, err := s.mountAt(s.directory())
		if err != nil {
			return result, err
		}
		defer unmount(fs)
		c := &fileComparison{cluster: s.cluster, fs: fs, tasks: make(chan objectTask, comparingWorkers), progress: progress}
		if result.Root, c.ids, err = identifySnapshots(fs, since, snapshot); err != nil {
			return result, err
		}
		if err := fs.ChangeDir(snapshot); err != nil { // snapshotMounts has the reason
			return result, err
		}
		if err := c.run(ctx, "."); err != nil {
			return result, err
		}
		slices.Sort(c.changed)
		result.Inodes = slices.Compact(c.changed)
		// A deleted snapshot has no objects, so a file whose objects were removed since would seem unchanged.
		err = requireSnapshot(fs, path.Dir(since))
		if err == nil && c.ids[1] != rados.SnapHead {
			err = requireSnapshot(fs, path.Dir(snapshot))
		}
		return result, err
	})
}

func identifySnapshots(fs *cephfs.MountInfo, since, snapshot string) (root uint64, ids [2]rados.SnapID, err error) {
	earlier, err := fs.Statx(since, cephfs.StatxIno, 0)
	if err != nil {
		return 0, ids, err
	}
	later, err := fs.Statx(snapshot, cephfs.StatxIno, 0)
	if err != nil {
		return 0, ids, err
	}
	ids = [2]rados.SnapID{rados.SnapID(earlier.Dev), rados.SnapID(later.Dev)} // libcephfs reports the snapshot as the device
	if earlier.Inode != later.Inode || ids[0] == 0 || ids[0] >= ids[1] || ids[1] > rados.SnapHead {
		return 0, ids, fault.New(fault.Invalid, "the paths are not an earlier and a later snapshot of one directory")
	}
	return uint64(later.Inode), ids, nil
}

func (c *fileComparison) run(ctx context.Context, root string) error {
	group, ctx := errgroup.WithContext(ctx)
	for range comparingWorkers {
		group.Go(func() error { return c.work(ctx) })
	}
	group.Go(func() error {
		defer close(c.tasks)
		err := c.push(root)
		for err == nil && len(c.pending) > 0 {
			err = c.list(ctx, c.pop())
		}
		return err
	})
	return group.Wait()
}

func (c *fileComparison) push(dir string) error {
	c.pending, c.pendingBytes = append(c.pending, dir), c.pendingBytes+len(dir)
	if c.pendingBytes > maxPendingBytes {
		return fault.New(fault.Exhausted, "a directory has too many subdirectories")
	}
	return nil
}

func (c *fileComparison) pop() string {
	last := len(c.pending) - 1
	dir := c.pending[last]
	c.pending, c.pendingBytes = c.pending[:last], c.pendingBytes-len(dir)
	return dir
}

// list passes a directory's files to the workers, and pushes its subdirectories.
func (c *fileComparison) list(ctx context.Context, dir string) error {
	return listEntries(c.fs, dir, func(e filetree.Entry) error {
		switch {
		case ctx.Err() != nil:
		case e.Type() == filetree.Directory:
			return c.push(path.Join(dir, e.Name))
		case e.Type() == filetree.Regular && e.Size > 0:
			return c.addFile(ctx, path.Join(dir, e.Name), e)
		}
		return ctx.Err()
	})
}

func (c *fileComparison) addFile(ctx context.Context, name string, stat filetree.Entry) error {
	text, err := c.fs.LgetXattr(name, "ceph.file.layout")
	if err != nil {
		return fmt.Errorf("read the layout of a file: %w", err)
	}
	place, objects, err := parseLayout(string(text), stat.Size)
	if err != nil {
		return err
	}
	task := objectTask{inode: stat.Inode, place: place, mayBeInline: stat.Size <= maxInline, found: &atomic.Bool{}}
	for ; task.first < objects && !task.found.Load(); task.first = task.end {
		task.end = min(objects, task.first+objectsPerTask)
		select {
		case c.tasks <- task:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

var layoutText = regexp.MustCompile(`^stripe_unit=\d+ stripe_count=(\d+) object_size=(\d+) pool=(.+?)(?: pool_namespace=(.+))?$`)

// parseLayout returns the place of a file's objects, and how many it may have.
func parseLayout(text string, size uint64) (place objectPlace, objects uint64, err error) {
	fields := layoutText.FindStringSubmatch(text)
	if fields == nil {
		return place, 0, fault.New(fault.Unsupported, "a file has the unknown layout %q", text)
	}
	stripes, stripesErr := strconv.ParseUint(fields[1], 10, 32)
	objectSize, sizeErr := strconv.ParseUint(fields[2], 10, 32)
	if stripesErr != nil || sizeErr != nil || stripes*objectSize == 0 {
		return place, 0, fault.New(fault.Unsupported, "a file has the invalid layout %q", text)
	}
	return objectPlace{fields[3], fields[4]}, ((size-1)/(stripes*objectSize) + 1) * stripes, nil
}

// work compares objects. Each worker has its own contexts, because a context stores the snapshot and the last version.
func (c *fileComparison) work(ctx context.Context) error {
	pools := map[objectPlace]*rados.IOContext{}
	for task := range c.tasks {
		if pools[task.place] == nil {
			ioctx, err := c.cluster.openPool(task.place.pool, task.place.namespace)
			if err != nil {
				return err
			}
			defer ioctx.Destroy()
			pools[task.place] = ioctx
		}
		for i := task.first; i < task.end && !task.found.Load(); i++ {
			changed, err := c.hasChanged(pools[task.place], task, i)
			if err == nil && changed && !task.found.Swap(true) {
				err = c.addChanged(task.inode)
			}
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *fileComparison) addChanged(inode uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed = append(c.changed, inode); len(c.changed) > maxChangedFiles {
		return fault.New(fault.Exhausted, "more than %d files have changed", maxChangedFiles)
	}
	return nil
}

func (c *fileComparison) hasChanged(ioctx *rados.IOContext, task objectTask, index uint64) (bool, error) {
	defer c.progress.Add(1)
	name := fmt.Sprintf("%x.%08x", task.inode, index)
	earlier, err := stateIn(ioctx, name, c.ids[0])
	if err != nil {
		return false, err
	}
	later, err := stateIn(ioctx, name, c.ids[1])
	// If a file's data is in its inode, the first object is missing, or has only the backtrace.
	return earlier != later || index == 0 && later.size == 0 && task.mayBeInline, err
}

// objectState is zero for an object that does not exist.
type objectState struct{ version, size uint64 }

func stateIn(ioctx *rados.IOContext, name string, snapshot rados.SnapID) (objectState, error) {
	if err := ioctx.SetReadSnap(snapshot); err != nil {
		return objectState{}, err
	}
	stat, err := ioctx.Stat(name)
	if errno(err) == syscall.ENOENT {
		return objectState{}, nil
	}
	if err != nil {
		return objectState{}, fmt.Errorf("stat object %s: %w", name, err)
	}
	version, err := ioctx.GetLastVersion()
	if err == nil && version == 0 {
		err = fault.New(fault.Unsupported, "Ceph reports no version of object %s", name)
	}
	return objectState{version, stat.Size}, err
}

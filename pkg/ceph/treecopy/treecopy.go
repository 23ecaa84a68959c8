// Package treecopy copies a directory tree of a CephFS snapshot into an empty directory, with many requests in flight and bounded memory.
//
// The copy has the source's owners, modes, times, extended attributes, ACLs, hard links, holes, special files, layouts, quotas and rules
// for case. Ceph's own cloner (mgr/volumes, async_cloner.py) keeps only data, owners, modes and whole seconds. A tree with files of fscrypt
// is refused.
//
// Invariant: no path is resolved, so no symbolic link is followed.
//
// One goroutine reads the source's metadata, and workers write the target. That is necessary, because libcephfs names a file of a snapshot
// by its cached directory entries. If one of them has left the cache, it silently asks the MDS about the present file instead
// (Inode::make_nosnap_relative_path). A lookup keeps a directory's entry in the cache until its release. For any other file, the reader
// does all that may need the MDS right after the lookup, before a listing can displace the entry.
//
// The lookup of a file that was just listed normally needs no request. That lets a Ceph user that is restricted to a path read the files of
// a directory that was deleted after the snapshot: the MDS refuses requests for them (Session::check_access), but lists the directory.
package treecopy

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path"
	"sync"
	"syscall"

	"golang.org/x/sync/semaphore"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/libcephfs"
)

// CacheSize and CacheMid are the client_cache_size and client_cache_mid that the source's mount needs. One response to a listing has up to
// 2,000 entries, and libcephfs puts them behind the midpoint of its cache.
const (
	CacheSize = "4000"
	CacheMid  = "0.1"
)

const (
	// fileWorkers is the number of files that are written at a time, and directoryWorkers that of the directories that wait for theirs.
	fileWorkers, directoryWorkers = 32, 256
	// syncInterval is the number of entries after which the target is synced. Until then, libcephfs keeps each changed inode in memory, and
	// the MDS keeps its caps.
	syncInterval = 2000
	// maxPending limits the memory for the directories that were found but not finished. Each costs its name and pendingCost bytes, and
	// an ancestor of the current directory ancestorCost more.
	maxPending, pendingCost, ancestorCost = 32 << 20, 32, 8 << 10
)

// Tree is a directory of a mount. The root of a source must be the result of lookups whose inodes are all unreleased.
type Tree struct {
	Mount *libcephfs.Mount
	Root  libcephfs.Inode
}

// copier is one call of Copy. A worker only waits for workers that started before it, or for buffers, so the limits cannot deadlock.
type copier struct {
	from, to Tree
	progress *ceph.CopyProgress
	fail     context.CancelCauseFunc

	directories, files *semaphore.Weighted
	buffers            *Buffers
	links              links
	pending, started   int // only the reader uses them
}

// directory is a directory of the source, and its copy.
type directory struct {
	from, to libcephfs.Inode
	name     string
	parent   *directory
	charmap  string
	entries  sync.WaitGroup
}

// Copy gives the target's root the content and the attributes of the source's root. The target keeps its pool, its RADOS namespace and its
// limit of bytes. Copy returns only after all its calls into Ceph, also if ctx is done. The caller must sync the target.
func Copy(ctx context.Context, from, to Tree, buffers *Buffers, progress *ceph.CopyProgress) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	c := &copier{
		from: from, to: to, progress: progress, buffers: buffers, fail: fail,
		directories: semaphore.NewWeighted(directoryWorkers), files: semaphore.NewWeighted(fileWorkers),
	}
	root := &directory{from: from.Root, to: to.Root, name: "/"}
	c.report(root, "", c.walk(ctx, root))
	c.report(root, "", root.finish(ctx))
	return context.Cause(ctx)
}

// report stops the copy at the first error.
func (c *copier) report(in *directory, name string, err error) {
	if err == nil {
		return
	}
	for ; in != nil; in = in.parent {
		name = path.Join(in.name, name)
	}
	c.fail(fmt.Errorf("copy %.300q: %w", name, err))
}

// walk starts to copy a directory's entries. Subdirectories come last, because their listings displace those of this one from the cache.
func (c *copier) walk(ctx context.Context, d *directory) error {
	if err := cmp.Or(refuseEncrypted(d.from), d.copyCharmap(), c.setLayout(d.to, "ceph.dir.layout", d.from.Layout())); err != nil {
		return err
	}
	defer func(was int) { c.pending = was }(c.pending)
	c.pending += ancestorCost
	var subdirectories []string
	err := d.from.List(func(name string, isDirectory bool) error {
		if !isDirectory {
			c.report(d, name, c.syncIfDue())
			c.report(d, name, c.startFile(ctx, d, name))
			return ctx.Err()
		}
		subdirectories = append(subdirectories, name)
		if c.pending += pendingCost + len(name); c.pending > maxPending {
			return fault.New(fault.Precondition, "the directory has too many subdirectories, or is nested too deeply")
		}
		return ctx.Err()
	})
	for _, name := range subdirectories {
		if err != nil {
			break
		}
		c.report(d, name, c.syncIfDue())
		c.report(d, name, c.startDirectory(ctx, d, name))
		err = ctx.Err()
	}
	return err
}

func (c *copier) syncIfDue() error {
	if c.started++; c.started%syncInterval != 0 {
		return nil
	}
	return c.to.Mount.Sync()
}

func (c *copier) startDirectory(ctx context.Context, in *directory, name string) error {
	from, stat, err := in.from.Lookup(name)
	if err != nil {
		return err
	}
	to, _, err := in.to.Create(name, stat, "")
	if err != nil {
		from.Release()
		return err
	}
	d := &directory{from: from, to: to, name: name, parent: in}
	c.report(d, "", c.walk(ctx, d))
	_ = c.directories.Acquire(context.WithoutCancel(ctx), 1) // it cannot fail
	in.entries.Go(func() {
		defer c.directories.Release(1)
		c.report(d, "", d.finish(ctx))
		from.Release()
		to.Release()
	})
	return nil
}

// finish copies a directory's attributes after its entries, which would change its times, inherit its default ACL, and exceed its quota.
func (d *directory) finish(ctx context.Context) error {
	d.entries.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := d.copyQuota(); err != nil {
		return err
	}
	stat, err := d.from.Stat()
	if err != nil {
		return err
	}
	all, err := readAttributes(d.from, stat)
	if err != nil {
		return err
	}
	return all.apply(d.to)
}

// file is what the reader has found out about an entry that is not a directory.
type file struct {
	attributes

	layout libcephfs.Layout
	target string          // of a symbolic link
	data   *libcephfs.File // nil if it has none
}

func readFile(in libcephfs.Inode, name string) (f file, _ error) {
	from, stat, err := in.Lookup(name)
	if err != nil {
		return f, err
	}
	defer from.Release() // an open file has a reference of its own
	if err := refuseEncrypted(from); err != nil {
		return f, err
	}
	switch f.attributes, err = readAttributes(from, stat); {
	case err != nil:
	case stat.Type() == syscall.S_IFLNK:
		f.target, err = from.Readlink(stat.Size)
	case stat.Type() == syscall.S_IFREG:
		f.layout = from.Layout()
		if stat.Size > 0 {
			f.data, err = from.Open(os.O_RDONLY)
		}
	}
	return f, err
}

func (c *copier) startFile(ctx context.Context, in *directory, name string) error {
	if err := c.files.Acquire(ctx, 1); err != nil {
		return err
	}
	f, err := readFile(in.from, name)
	if err != nil {
		c.files.Release(1)
		return err
	}
	in.entries.Go(func() {
		defer c.files.Release(1)
		if f.data != nil {
			defer func() { _ = f.data.Close() }() // it was only read
		}
		c.report(in, name, c.writeFile(ctx, in.to, name, f))
		c.progress.Files.Add(1)
	})
	return nil
}

func (c *copier) writeFile(ctx context.Context, in libcephfs.Inode, name string, f file) error {
	var to libcephfs.Inode
	first, isNew, err := c.links.create(f.stat, func() (number uint64, err error) {
		to, number, err = in.Create(name, f.stat, f.target)
		return number, err
	})
	if err == nil && !isNew {
		to, err = c.to.Mount.Inode(first)
	}
	if err != nil {
		return err
	}
	defer to.Release()
	if !isNew {
		return in.Link(name, to)
	}
	if err = c.setLayout(to, "ceph.file.layout", f.layout); err == nil && f.data != nil {
		err = c.copyData(ctx, f, to)
	}
	if err != nil {
		return err
	}
	return f.apply(to)
}

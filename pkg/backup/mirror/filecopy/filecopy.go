// Package filecopy reads the differences between snapshots of a CephFS volume, and writes them to its standby copy. It uses libcephfs, so
// it needs no mount and no privileges.
//
// Invariant: whatever a stream contains, it changes only the files below the root of a volume that has the mirror's mark.
//
// The versions of a file's objects show whether it was written, as for backups. Such a file is compared block by block.
package filecopy

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"io"
	"math"
	"math/rand/v2"
	"path"
	"slices"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/content"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/filetree"
)

// Group is the subvolume group of a volume.
type Group interface {
	filetree.Opener
	// ChangedFiles is that of ceph.Subvolumes.
	ChangedFiles(ctx context.Context, since, snapshot string, progress *atomic.Int64) (ceph.FileChanges, error)
}

// Volume implements content.Volume.
type Volume struct {
	Group Group
	// Path leads from the file system's root to the volume's.
	Path   string
	Quota  storage.Bytes
	IsCopy bool
}

const checkpointInterval = 5 * time.Second

// dirOf returns the path of a snapshot, or of the present content, within the subvolume. Ceph takes snapshots of the root's parent.
func (v Volume) dirOf(snapshot string) string {
	if snapshot == "" {
		return path.Join("/", path.Base(v.Path))
	}
	return path.Join("/.snap", snapshot, path.Base(v.Path))
}

func (v Volume) withFiles(ctx context.Context, work func(filetree.Tree) error) error {
	return v.Group.WithFiles(ctx, path.Dir(v.Path), work)
}

// writtenIn counts all files as written if the comparison fails, which costs only time.
func (v Volume) writtenIn(ctx context.Context, s content.Span) func(uint64) bool {
	subvolume := path.Dir(v.Path)
	found, err := v.Group.ChangedFiles(ctx, subvolume+v.dirOf(s.Since), subvolume+v.dirOf(s.Until), &atomic.Int64{})
	return func(inode uint64) bool {
		_, isListed := slices.BinarySearch(found.Inodes, inode)
		return isListed || err != nil
	}
}

// Describe returns the quota, and the present size of the files.
func (v Volume) Describe(ctx context.Context, _ string) (storage.Bytes, uint64, error) {
	var length atomic.Uint64
	err := v.withFiles(ctx, func(tree filetree.Tree) error {
		used, err := tree.Usage(v.dirOf(""))
		length.Store(used + 1)
		return err
	})
	return v.Quota, length.Load(), err
}

// Measure returns the estimate.
func (Volume) Measure(_ context.Context, _ content.Span, estimate storage.Bytes) (storage.Bytes, bool, error) {
	return estimate, true, nil
}

// Send implements content.Volume.
func (v Volume) Send(ctx context.Context, out io.Writer, s content.Span, from uint64, progress func(uint64)) (content.Summary, error) {
	buffered := bufio.NewWriterSize(out, 64<<10)
	w := &walker{root: v.dirOf(s.Until), from: from, digest: digest{seed: rand.Uint64()}} //nolint:gosec // the seed need not be secret
	if s.Since != "" {
		w.base, w.wasWritten = v.dirOf(s.Since), v.writtenIn(ctx, s)
	}
	w.emit = func(s step) error {
		if s.Reached > 0 && ctx.Err() == nil {
			progress(s.Reached)
		}
		return s.writeTo(buffered)
	}
	err := v.withFiles(ctx, func(tree filetree.Tree) error {
		w.tree = tree
		if err := w.run(ctx); err != nil {
			return err
		}
		sum, err := w.digest.sum(tree, w.root)
		if err = cmp.Or(tree.CheckSnapshots(), err); err != nil {
			return err
		}
		return cmp.Or(w.emit(step{Do: end, Seed: w.digest.seed, Digest: sum}), buffered.Flush())
	})
	if err != nil {
		return content.Summary{}, err
	}
	return w.summary, nil
}

// change lifts the quota meanwhile, because the source may exceed its own, and a new file may come before the removal of an old one.
func (v Volume) change(ctx context.Context, charge func(storage.Bytes) error, work func(*applier) error) error {
	if !v.IsCopy {
		return content.ErrNotACopy
	}
	return v.withFiles(ctx, func(tree filetree.Tree) error {
		a := &applier{tree: tree, root: v.dirOf(""), charge: charge}
		if err := tree.SetQuota(a.root, 0); err != nil {
			return err
		}
		err := work(a)
		a.closeFile()
		return cmp.Or(err, tree.SetQuota(a.root, uint64(v.Quota)), a.flush())
	})
}

// Revert implements content.Volume.
func (v Volume) Revert(ctx context.Context, snapshot string) (storage.Bytes, error) {
	var written atomic.Int64
	charge := func(more storage.Bytes) error {
		written.Add(int64(more))
		return nil
	}
	err := v.change(ctx, charge, func(a *applier) error {
		if snapshot == "" {
			return removeEntries(ctx, a.tree, a.root)
		}
		w := &walker{
			tree: a.tree, base: a.root, root: v.dirOf(snapshot), wasWritten: v.writtenIn(ctx, content.Span{Since: snapshot}),
			emit: func(s step) error { return a.apply(ctx, s) },
		}
		return cmp.Or(w.run(ctx), a.tree.CheckSnapshots())
	})
	return storage.Bytes(written.Load()), err
}

// Receive implements content.Volume.
func (v Volume) Receive(ctx context.Context, t content.Transfer) (content.Summary, error) {
	result := &walker{from: math.MaxUint64}
	charge := func(more storage.Bytes) error { // the caller may have returned
		if err := ctx.Err(); err != nil {
			return err
		}
		return t.Charge(more)
	}
	err := v.change(ctx, charge, func(a *applier) error {
		last, err := receiveSteps(ctx, a, t)
		if err != nil {
			return err
		}
		result.tree, result.root, result.digest.seed = a.tree, a.root, last.Seed
		if err := result.run(ctx); err != nil {
			return err
		}
		sum, err := result.digest.sum(a.tree, a.root)
		if err == nil && !bytes.Equal(sum, last.Digest) {
			return content.ErrDiffers
		}
		return err
	})
	if err != nil {
		return content.Summary{}, err
	}
	return result.summary, nil
}

// receiveSteps returns the stream's end.
func receiveSteps(ctx context.Context, a *applier, t content.Transfer) (s step, err error) {
	reached, saved := t.From, time.Now()
	checkpoint := func() error {
		if err := cmp.Or(a.flush(), ctx.Err()); err != nil {
			return err
		}
		saved = time.Now()
		return t.Checkpoint(reached)
	}
	for in := (decoder{in: bufio.NewReaderSize(t.In, 64<<10)}); ; {
		if s, err = in.next(); err == nil && s.Do != end {
			err = withPath(path.Join(path.Join(a.entered...), string(s.Name)), cmp.Or(ctx.Err(), a.apply(ctx, s)))
		}
		if err != nil || s.Do == end {
			return s, cmp.Or(err, checkpoint())
		}
		reached = max(reached, s.Reached)
		if time.Since(saved) > checkpointInterval {
			if err := checkpoint(); err != nil {
				return s, err
			}
		}
	}
}

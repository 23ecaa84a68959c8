package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// inodeBits selects CephFS's inode number. ceph-fuse puts the snapshot into the other bits.
const inodeBits = 1<<48 - 1

// parent is the backup whose files may be skipped. DESIGN.md has the rules.
type parent struct {
	id      string
	index   index
	changes changes.Ranges
}

// findParent returns nil if all files must be read. Except for a volume's first backup, the error is then the reason.
func (s *saver) findParent(ctx context.Context, root string, earlier []Backup) (*parent, error) {
	v := s.Backup.Volume
	switch {
	case !slices.ContainsFunc(earlier, func(b Backup) bool { return b.Volume.Lineage == v.Lineage }):
		return nil, nil
	case s.isDamaged():
		return nil, errors.New("the repository is damaged")
	case s.Changes == nil || s.Snapshot == "":
		return nil, errors.New(changes.NotKept)
	case v.Type == TypeRBD && FilesystemOf(root) == "":
		return nil, errors.New("the file system is neither ext4 nor xfs")
	case v.Type == TypeRBD && journalsData(root):
		return nil, errors.New("the file system is mounted with " + JournalsDataOption)
	}
	set, err := s.Changes(ctx)
	if err != nil {
		return nil, err
	}
	var stat unix.Stat_t
	if (v.Type == TypeRBD) != (set.Root == 0) || set.Root != 0 && (unix.Stat(root, &stat) != nil || stat.Ino&inodeBits != set.Root) {
		return nil, errors.New("the mount does not show the inode numbers that Ceph uses")
	}
	i := slices.IndexFunc(earlier, func(b Backup) bool { return b.snapshot != "" && b.snapshot == set.Since })
	if i < 0 {
		return nil, errors.New("the last backup is no longer in the repository")
	}
	p := &parent{id: earlier[i].ID, changes: set.Ranges}
	if p.index, err = loadIndex(ctx, s.repo, earlier[i]); err != nil {
		return nil, fmt.Errorf("the index of the last backup cannot be read: %w", err)
	}
	return p, nil
}

// verdict is what a backup does with a file.
type verdict int

const (
	// modified files have new metadata, which restic notices.
	modified verdict = iota
	// doubtful files have the parent's metadata, but perhaps other data.
	doubtful
	unchanged
)

// judge decides about each file, and writes the index.
type judge struct {
	parent  *parent // nil if all files are read
	index   *indexWriter
	extents *extentReader // nil on CephFS
}

func (j judge) decide(path, name string, stat *unix.Stat_t) (verdict, error) {
	if j.index == nil {
		return modified, nil
	}
	var written changes.Ranges
	if j.parent != nil {
		written = j.parent.changes
	}
	entry, inode := indexEntry{key: keyOf(name, stat)}, stat.Ino&inodeBits
	entry.place = hashOf(appendNumbers(nil, inode))
	intact := j.extents != nil || !written.Overlaps(inode, inode+1)
	if j.extents != nil && stat.Size > 0 {
		var run fiemapExtent
		hashRun := func() {
			entry.place = hashOf(appendNumbers(nil, entry.place, run.logical, run.physical, run.length, uint64(run.flags&extentUnwritten)))
		}
		complete, err := j.extents.read(path, func(e fiemapExtent) {
			intact = intact && !written.Overlaps(e.physical, e.physical+e.length)
			if run.length > 0 && e.follows(run) {
				run.length += e.length
				return
			}
			hashRun()
			run = e
		})
		if err != nil {
			return modified, err
		}
		hashRun()
		if !complete {
			intact, entry.place = false, 0 // so that the next backup reads the file too
		}
	}
	j.index.add(entry)
	if j.parent == nil {
		return modified, nil
	}
	switch before, found := j.parent.index.find(entry.key); {
	case !found:
		return modified, nil
	case before != entry || !intact:
		return doubtful, nil
	}
	return unchanged, nil
}

package backup

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// scan is the result of listing a snapshot's files.
type scan struct {
	// doubtful are the files that must be read although their times equal those in the parent. Paths are relative to the root.
	doubtful  []string
	unchanged int64 // the number of files that may be skipped
	bytes     storage.Bytes
	picks     picker
	traits    traits
	links     []link
}

// traits are the properties of a backup that not every version of restic preserves.
type traits struct {
	holes storage.Bytes // in sparse files
	// links counts the symbolic links that have extended attributes, or a target that is not UTF-8. lostLinks counts them instead if
	// restic could not store them.
	links, lostLinks int64
	// listsLinks is set if LinksFile has them.
	listsLinks bool
}

const (
	// scanReport is the number of entries between two reports of progress.
	scanReport = 5000
	// minHole keeps files whose data is stored in the inode from counting as sparse.
	minHole = storage.MiB
)

// scanFiles lists the files below root that are not excluded, and closes the judge's index.
func (s *saver) scanFiles(ctx context.Context, root string, j judge) (result scan, err error) {
	if s.Backup.Volume.Type == TypeRBD {
		j.extents = &extentReader{}
	}
	var entries storage.Bytes
	err = filepath.WalkDir(root, func(file string, entry fs.DirEntry, err error) error {
		if entries++; entries%scanReport == 0 {
			s.Progress(Progress{Step: Scanning, Done: entries})
		}
		name := strings.TrimPrefix(file, root+"/")
		switch {
		case err != nil || file == root:
			return err
		case s.Backup.Volume.Options.excludes(name):
			return map[bool]error{true: fs.SkipDir}[entry.IsDir()]
		case entry.Type() == fs.ModeSymlink:
			l, err := readLink(file, name)
			if err != nil {
				return err
			}
			if l.isSpecial() {
				result.links = append(result.links, l)
			}
		case entry.Type().IsRegular():
			var stat unix.Stat_t
			if err := unix.Lstat(file, &stat); err != nil {
				return &fs.PathError{Op: "lstat", Path: file, Err: err}
			}
			verdict, err := j.decide(file, name, &stat)
			if err != nil {
				return err
			}
			result.add(name, &stat, verdict)
		}
		return ctx.Err()
	})
	if j.index != nil {
		s.ownFiles = append(s.ownFiles, storage.Bytes(len(indexHeader)+result.picks.seen*indexEntrySize))
		err = cmp.Or(err, j.index.close())
	}
	return result, err
}

func (r *scan) add(name string, stat *unix.Stat_t, v verdict) {
	const sector = 512 // the unit of Blocks
	if hole := storage.Bytes(stat.Size - stat.Blocks*sector); hole >= minHole {
		r.traits.holes += hole
	}
	file := candidate{name: name, size: storage.Bytes(stat.Size), changed: time.Unix(stat.Ctim.Unix())}
	r.picks.offer(file)
	r.bytes += file.size
	switch v {
	case modified:
	case doubtful:
		r.doubtful = append(r.doubtful, name)
	case unchanged:
		r.unchanged++
		r.picks.offerSkipped(file)
	}
}

// restic compares each pattern with every path, so a volume with many files gets few patterns.
const (
	maxComparisons = 500_000_000
	minPatterns    = 500
)

func (r *scan) patternLimit() int { return max(minPatterns, maxComparisons/max(1, r.picks.seen)) }

// cover returns a limited number of files and directories that contain all of the given files. It returns nil if only the root does.
func cover(files []string, limit int) []string {
	paths := slices.Clone(files)
	depth := func(name string) int { return strings.Count(name, "/") }
	for len(paths) > limit {
		deepest := depth(slices.MaxFunc(paths, func(a, b string) int { return depth(a) - depth(b) }))
		if deepest == 0 {
			return nil
		}
		for i, name := range paths {
			if depth(name) == deepest {
				paths[i] = filepath.Dir(name)
			}
		}
		slices.Sort(paths)
		paths = slices.Compact(paths)
	}
	return paths
}

// RestoreSize returns the size of a volume in which the installed restic can restore the files.
func (b Backup) RestoreSize(installed restic.Version) storage.Bytes {
	if b.traits.holes == 0 || installed.RestoresHoles() || b.Volume.Raw || b.FileBytes == nil {
		return b.Volume.Bytes
	}
	const metadata = 32 * storage.MiB // and a tenth of the files' size
	return max(b.Volume.Bytes, (*b.FileBytes+*b.FileBytes/10+metadata)/storage.MiB*storage.MiB)
}

// BucketLimits describes what no backup of a bucket has.
const BucketLimits = "older versions of objects, ACLs and the retention periods of single objects are left out of a bucket's backups"

// Limits describes what a restore with this version of restic does not bring back as it was.
func (b Backup) Limits(installed restic.Version) (list []string) {
	if excluded := b.Volume.Options.Exclude; len(excluded) > 0 {
		list = append(list, fmt.Sprintf("the backup has no paths that match %q, because they were excluded", excluded))
	}
	const changed = "a target that is not UTF-8, or extended attributes"
	if t := b.traits; t.holes > 0 && !installed.RestoresHoles() {
		list = append(list, fmt.Sprintf("restic %s restores the holes of sparse files as zeros, which needs %s more space; "+
			"restic 0.15 and later restore them as holes", installed, t.holes))
	}
	if t := b.traits; t.links > 0 && !t.listsLinks && !installed.KeepsLinks() {
		list = append(list, fmt.Sprintf("restic %s does not restore %s exactly (%s); restic 0.16 and later do",
			installed, plural.Count(int(t.links), "symbolic link"), changed))
	}
	if t := b.traits; t.lostLinks > 0 && !t.listsLinks {
		list = append(list, fmt.Sprintf("the restic that made this backup did not store %s exactly (%s); restic 0.16 and later do",
			plural.Count(int(t.lostLinks), "symbolic link"), changed))
	}
	return list
}

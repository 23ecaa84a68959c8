package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

func (s *saver) saveFiles(ctx context.Context) error {
	dir := pathid.Resolve(s.Source) // restic compares the patterns with this path
	root := filepath.Join(dir, DataDir)
	before, err := os.Stat(root)
	if err != nil {
		return err
	}
	version, err := s.repo.Version(ctx)
	if err = cmp.Or(err, checkReplayed(root)); err != nil {
		return err
	}
	parent, reason := s.findParent(ctx, root, s.earlier)
	if reason != nil {
		s.result.ReadAll = strings.ReplaceAll(reason.Error(), "\n", "; ")
	}
	from, decider := restic.Source{Dir: dir, Name: DataDir, Exclude: s.Backup.Volume.Options.patterns(root)}, judge{parent: parent}
	if s.Snapshot != "" {
		if decider.index, err = createIndex(filepath.Join(dir, IndexFile)); err != nil {
			return fmt.Errorf("create the index of the files: %w", err)
		}
		defer os.Remove(filepath.Join(dir, IndexFile))
		from.Also, s.result.snapshot = []string{IndexFile}, s.Snapshot
	}
	found, scanErr := s.scanFiles(ctx, root, decider) // restic's report of unreadable files is more complete
	if scanErr == nil && len(found.links) > 0 {
		defer os.Remove(filepath.Join(dir, LinksFile))
		if err := s.writeLinks(dir, found.links); err != nil {
			return err
		}
		from.Also = append(from.Also, LinksFile)
	}
	if scanErr == nil {
		scanErr = s.expect(root, found, version)
	}
	if scanErr != nil {
		parent = nil
	}
	if err := cmp.Or(s.writeFiles(ctx, from, parent, &found), scanErr); err != nil {
		return err
	}
	if after, err := os.Stat(root); err != nil || !os.SameFile(before, after) {
		return fault.New(fault.Aborted, "the volume's snapshot was unmounted during the backup")
	}
	s.result.Empty = s.result.Files == 0
	return nil
}

// expect reads the samples, and predicts the tags of the result. If they are right, the backup needs no run of restic of its own to get
// them.
func (s *saver) expect(root string, found scan, version restic.Version) (err error) {
	r := &s.result
	r.traits, r.FileCount, r.FileBytes = found.traits, new(int64(found.picks.seen)), &found.bytes
	r.traits.links, r.traits.listsLinks = int64(len(found.links)), len(found.links) > 0
	if !version.KeepsLinks() { // versions that do not read LinksFile warn of these
		r.traits.links, r.traits.lostLinks = 0, r.traits.links
	}
	r.samples, err = found.picks.sample(root, found.bytes)
	s.expected = r.resultTags()
	return err
}

// writeFiles skips the unchanged files of the parent, which may be nil. It reads all files if restic may have skipped a wrong one.
func (s *saver) writeFiles(ctx context.Context, from restic.Source, parent *parent, found *scan) error {
	if parent != nil {
		reason, err := s.writeChangedFiles(ctx, from, parent.id, found)
		if err != nil || reason == "" {
			return err
		}
		s.result.ReadAll = reason
	}
	_, err := s.write(ctx, from, 0)
	return err
}

// writeChangedFiles returns a reason if all files must be read after all. restic has no list of files to read in any case, so a first
// snapshot leaves the doubtful ones out, and is the parent of a second one.
func (s *saver) writeChangedFiles(ctx context.Context, from restic.Source, parent string, found *scan) (reason string, err error) {
	const unexpected = "restic skipped a file that has changed"
	again := cover(found.doubtful, found.patternLimit())
	if len(again) == 0 && len(found.doubtful) > 0 {
		return fmt.Sprintf("%d files may have changed although their times have not", len(found.doubtful)), nil
	}
	without := from
	without.Parent, without.Exclude = parent, slices.Clone(from.Exclude)
	for _, name := range again {
		without.Exclude = append(without.Exclude, restic.Literal(filepath.Join(from.Dir, DataDir, name)))
	}
	first, err := s.write(ctx, without, 0)
	switch {
	case err != nil:
		return "", err
	case first.FilesUnmodified > found.unchanged:
		return unexpected, nil
	case first.FilesUnmodified == 0 && found.unchanged > 0 && len(again) == 0:
		s.result.ReadAll = "the mount shows other inode numbers than that of the last backup"
	}
	if len(again) == 0 {
		return "", nil
	}
	from.Parent = first.Snapshot
	second, err := s.write(ctx, from, 0)
	s.result.Unchanged = first.FilesUnmodified
	if err == nil && second.Files-first.Files < int64(len(found.doubtful)) { // restic has not understood a pattern
		return unexpected, nil
	}
	return "", err
}

// checkReplayed refuses a file system that was mounted without replaying its journal, because it lacks the latest files.
func checkReplayed(root string) error {
	mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(pathid.Resolve(root)))
	if err == nil && len(mounts) > 0 && slices.Contains(strings.Split(mounts[0].VFSOptions, ","), "norecovery") {
		return fault.New(fault.Precondition, "the journal of the volume's snapshot could not be replayed; the pool may be full")
	}
	return err
}

// FilesystemOf returns "xfs" or "ext4" for a directory on such a file system, and otherwise "".
func FilesystemOf(dir string) string {
	var stat unix.Statfs_t
	if unix.Statfs(dir, &stat) != nil {
		return ""
	}
	return map[int64]string{unix.XFS_SUPER_MAGIC: "xfs", unix.EXT4_SUPER_MAGIC: "ext4"}[stat.Type]
}

// RestoreFiles restores a volume's files into DataDir below dir, where an empty volume should be mounted. The files are on disk when it
// returns.
func RestoreFiles(ctx context.Context, repo restic.Repository, b Backup, dir string) error {
	if err := b.Extract(ctx, repo, "/"+DataDir, dir); err != nil { // other paths would be outside of the volume
		return err
	}
	return SyncFilesystem(filepath.Join(dir, DataDir))
}

// SyncFilesystem writes the cached data of a directory's file system to its disk.
func SyncFilesystem(dir string) error {
	opened, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer opened.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(opened.Fd())))
}

// PlanPath returns a path as the backup spells it, and the place in a directory to which RestorePath would restore it.
func PlanPath(ctx context.Context, repo restic.Repository, b Backup, name, into string) (stored, result string, err error) {
	if b.Volume.Raw && path.Clean("/"+name) == "/" {
		return "", "", b.lacks(name)
	}
	entry, _, err := Lookup(ctx, repo, b, name)
	if err != nil {
		return "", "", err
	}
	stored = path.Join(b.Root(), entry.Path)
	result, err = FreePlace(stored, into)
	return stored, result, err
}

// FreePlace returns the path that an entry gets in a directory, unless that path exists.
func FreePlace(name, into string) (string, error) {
	result := filepath.Join(into, path.Base(name))
	switch _, err := os.Lstat(result); {
	case err == nil:
		return "", fault.New(fault.Exists, "%s exists, and a restore overwrites nothing: choose another directory", Printable(result))
	case !errors.Is(err, fs.ErrNotExist): // its text would repeat the backup's file name unescaped
		return "", fault.New(fault.Invalid, "cannot restore into %s: %w: choose another directory", Printable(into), errors.Unwrap(err))
	}
	return result, nil
}

// RestorePath restores one file or directory of a volume into a directory, and returns the new path; see Place.
func RestorePath(ctx context.Context, repo restic.Repository, b Backup, name, into string) (string, error) {
	name, result, err := PlanPath(ctx, repo, b, name, into)
	if err != nil {
		return "", err
	}
	return result, Place(name, result, func(work string) error { return b.Extract(ctx, repo, name, work) })
}

// Place lets extract create an entry with its parents in a temporary directory, and moves the entry to the result of FreePlace. It creates
// that directory if needed, and overwrites nothing. The path appears only when it is complete.
func Place(name, result string, extract func(work string) error) error {
	into := filepath.Dir(result)
	if err := os.MkdirAll(into, 0o700); err != nil {
		return err
	}
	work, err := os.MkdirTemp(into, ".holdfast-restore-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := extract(work); err != nil {
		return err
	}
	err = unix.Renameat2(unix.AT_FDCWD, filepath.Join(work, name), unix.AT_FDCWD, result, unix.RENAME_NOREPLACE)
	if _, missing := os.Lstat(result); errors.Is(err, unix.EINVAL) && missing != nil { // NFS and FUSE do not support the flag
		err = os.Rename(filepath.Join(work, name), result)
	}
	if err != nil {
		return fmt.Errorf("move the restored files into place: %w", err)
	}
	return SyncFilesystem(into)
}

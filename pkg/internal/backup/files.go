package backup

import (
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

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/pathid"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
)

func saveFiles(
	ctx context.Context, repo restic.Repository, from restic.Source, dir string, progress func(restic.Progress),
) (restic.Summary, []sample, error) {
	from.Dir, from.Name = dir, DataDir
	root := filepath.Join(dir, DataDir)
	before, err := os.Stat(root)
	if err != nil {
		return restic.Summary{}, nil, err
	}
	if err := checkReplayed(root); err != nil {
		return restic.Summary{}, nil, err
	}
	summary, err := repo.Backup(ctx, from, progress)
	if err != nil {
		return summary, nil, err
	}
	if after, err := os.Stat(root); err != nil || !os.SameFile(before, after) {
		return summary, nil, fault.New(fault.Aborted, "the volume's snapshot was unmounted during the backup")
	}
	samples, err := sampleFiles(root)
	return summary, samples, err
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
	if err := repo.Restore(ctx, b.ID, "", dir); err != nil {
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

// RestorePath restores one file or directory of a volume into a directory, which it creates if needed, and returns the new path. It
// overwrites nothing, and the path appears only when it is complete.
func RestorePath(ctx context.Context, repo restic.Repository, b Backup, name, into string) (string, error) {
	name = path.Clean("/" + name)
	if b.Volume.Raw && name != "/"+RawFile {
		return "", fault.New(fault.Invalid, "%s is a raw block volume, so its only path is %s", b.Volume.Name, RawFile)
	}
	if !b.Volume.Raw {
		name = path.Join("/", DataDir, name)
	}
	result := filepath.Join(into, path.Base(name))
	if _, err := os.Lstat(result); !errors.Is(err, fs.ErrNotExist) {
		return "", errors.Join(err, fault.New(fault.Exists, "%s exists, and a restore overwrites nothing: choose another directory", result))
	}
	if err := os.MkdirAll(into, 0o700); err != nil {
		return "", err
	}
	work, err := os.MkdirTemp(into, ".holdfast-restore-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	if err := repo.Restore(ctx, b.ID, name, work); err != nil {
		return "", err
	}
	if _, err := os.Lstat(filepath.Join(work, name)); err != nil {
		return "", fault.New(fault.NotFound, "the backup of %s has no such path; paths start at the volume's root",
			b.Time.Format("2006-01-02 15:04 MST"))
	}
	err = unix.Renameat2(unix.AT_FDCWD, filepath.Join(work, name), unix.AT_FDCWD, result, unix.RENAME_NOREPLACE)
	if _, missing := os.Lstat(result); errors.Is(err, unix.EINVAL) && missing != nil { // NFS and FUSE do not support the flag
		err = os.Rename(filepath.Join(work, name), result)
	}
	if err != nil {
		return "", fmt.Errorf("move the restored files into place: %w", err)
	}
	return result, SyncFilesystem(into)
}

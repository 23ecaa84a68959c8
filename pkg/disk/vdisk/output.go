package vdisk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/content"
	"github.com/holdfast-storage/holdfast/pkg/disk/vdisk/osfile"
)

// output is a new file that is renamed to its final name when it is complete.
type output struct {
	file         *filelock.File
	path         string
	overwrite    bool
	through      uncachedWriter
	shares       content.Pieces       // the source whose blocks may be shared; nil for none
	beforeRename func(*os.File) error // called when the file is complete and synced, before the rename; may be nil
}

// create creates a temporary file next to path. It checks that path is free, and the check is repeated when the file is complete. It also
// removes temporary files that crashed processes left for the same path.
func create(path string, overwrite bool) (*output, error) {
	if err := (&Target{Path: path, Overwrite: overwrite}).checkPathFree(); err != nil {
		return nil, err
	}
	sweepParts(path)
	for {
		created, err := os.CreateTemp(filepath.Dir(path), partPrefix(path)+"*")
		if err != nil {
			return nil, err
		}
		file := filelock.Wrap(created)
		ours, err := lockNew(file)
		if err == nil && ours {
			osfile.MakeSparse(file.File)
			return &output{file: file, path: path, overwrite: overwrite}, nil
		}
		if err = errors.Join(err, file.Close()); err != nil {
			return nil, errors.Join(err, os.Remove(file.Name()))
		}
	}
}

// lockNew locks a new file or folder to mark it as in use. It returns false if another process's cleanup got to the file first; that
// process then removes it.
func lockNew(file *filelock.File) (ours bool, err error) {
	err = file.TryLock(filelock.Exclusive)
	if errors.Is(err, fault.Busy) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("lock %s: %w", file.Name(), err)
	}
	return hasName(file.File, file.Name())
}

// hasName reports whether path still refers to the open file.
func hasName(file *os.File, path string) (bool, error) {
	open, err := file.Stat()
	if err != nil {
		return false, err
	}
	named, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && os.SameFile(open, named), err
}

// checkPathFree returns an error if the target's path cannot be used.
func (t *Target) checkPathFree() error {
	if info, err := os.Lstat(t.Path); err == nil {
		if !t.Overwrite {
			return fault.New(fault.Exists, "%s already exists: use another name, or --overwrite", t.Path)
		}
		if !info.Mode().IsRegular() {
			return fault.New(fault.Precondition,
				"%s is not a regular file: to write to a device, use `holdfast image convert`, which asks for a confirmation token", t.Path)
		}
		// The later writes of a virtual machine would go to a deleted file.
		if err := cmp.Or(checkNotUsedByQEMU(t.Path), checkNotWritten(t.Path), checkNotLockedByVMware(t.Path)); err != nil {
			return err
		}
	}
	folder := filepath.Dir(t.Path)
	if info, err := os.Stat(folder); err != nil {
		return err
	} else if !info.IsDir() {
		return fault.New(fault.Invalid, "%s is not a directory", folder)
	}
	if err := osfile.CanCreate(folder); err != nil {
		return fault.New(fault.Denied, "cannot create a file in %s: %v", folder, err)
	}
	return nil
}

// partPrefix returns the name prefix of the temporary files for path.
func partPrefix(path string) string { return "." + shorten(filepath.Base(path)) + ".partial-" }

// sweepParts removes the temporary files that crashed processes left for path.
func sweepParts(path string) { sweep(filepath.Dir(path), partPrefix(path)) }

// sweep removes the unlocked files whose names start with prefix. Their writers have died.
func sweep(folder, prefix string) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return // creating the new file will report the error
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) && (e.Type().IsRegular() || e.IsDir()) {
			_ = sweepOne(filepath.Join(folder, e.Name())) // a leftover that cannot be removed does no harm
		}
	}
}

func sweepOne(path string) error {
	file, err := filelock.Open(path, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if err := file.TryLock(filelock.Exclusive); err != nil {
		return err
	}
	if !osfile.MovesOpenFiles {
		_ = file.Close()
		if err := os.Rename(path, path+"x"); err != nil { // fails while another process has it open
			return err
		}
		path += "x"
	}
	return os.RemoveAll(path)
}

// WorkFolder creates a temporary folder next to path, and removes any such folders that crashed processes left behind. The returned
// function removes the new folder. For a device, the folder is in $TMPDIR or /var/tmp.
func WorkFolder(path string) (folder string, done func(), err error) {
	if osfile.IsDevice(path) {
		path = filepath.Join(osfile.TempDir(), filepath.Base(path))
	}
	prefix := "." + shorten(filepath.Base(path)) + ".work-"
	sweep(filepath.Dir(path), prefix)
	for {
		if folder, err = os.MkdirTemp(filepath.Dir(path), prefix+"*"); err != nil {
			return "", nil, err
		}
		lock, err := filelock.Open(folder, os.O_RDONLY, 0)
		if errors.Is(err, fs.ErrNotExist) { // another process's cleanup removed it
			continue
		}
		if err != nil {
			return "", nil, errors.Join(err, os.RemoveAll(folder))
		}
		ours, err := lockNew(lock)
		if err == nil && ours {
			return folder, func() {
				_ = lock.Close() // first, because Windows cannot remove an open folder
				_ = os.RemoveAll(folder)
			}, nil
		}
		if err = errors.Join(err, lock.Close()); err != nil {
			return "", nil, errors.Join(err, os.RemoveAll(folder))
		}
	}
}

// shorten truncates a name, so that it stays within 255 bytes with its prefix and suffix.
func shorten(name string) string { return name[:min(len(name), 200)] }

// WriteAt implements io.WriterAt.
func (o *output) WriteAt(p []byte, off int64) (int, error) {
	n, err := o.through.write(o.file.File, p, off)
	return n, explainWrite(err)
}

// Share implements content.Sharer with ioctl_ficlonerange(2). Btrfs and XFS support it for ranges that are block-aligned in both files.
func (o *output) Share(off, at, length int64) bool {
	for o.shares != nil && length > 0 {
		from, begin, run, err := content.Locate(o.shares, off)
		if locked, ok := from.(*filelock.File); ok {
			from = locked.File
		}
		file, ok := from.(*os.File)
		if err != nil || !ok || run <= 0 { // a length of 0 would mean "up to the end of the file"
			return false
		}
		run = min(run, length)
		if done, possible := osfile.CloneRange(o.file.File, at, file, begin, run); !done {
			if !possible {
				o.shares = nil
			}
			return false
		}
		off, at, length = off+run, at+run, length-run
	}
	return length == 0
}

func explainWrite(err error) error {
	if osfile.IsFull(err) {
		return fault.New(fault.Exhausted, "the file system is full: %v", err)
	}
	return err
}

// commit sets the file's length, syncs it and renames it.
func (o *output) commit(length int64) error {
	if err := o.file.Truncate(length); err != nil {
		return explainWrite(err)
	}
	mode := 0o666 &^ osfile.Umask()
	if info, err := os.Stat(o.path); err == nil && o.overwrite {
		mode = info.Mode().Perm()
	}
	if err := o.file.Chmod(mode); err != nil {
		return err
	}
	if err := o.file.Sync(); err != nil {
		return explainWrite(err)
	}
	if o.beforeRename != nil {
		if err := o.beforeRename(o.file.File); err != nil {
			return err
		}
	}
	closeFile := sync.OnceValue(o.file.Close)
	if !osfile.MovesOpenFiles {
		if err := closeFile(); err != nil {
			return err
		}
	}
	if err := o.rename(); err != nil {
		return err
	}
	return errors.Join(closeFile(), durable.SyncDir(filepath.Dir(o.path)))
}

// rename renames the file. Without overwrite, it fails if the name was taken meanwhile.
func (o *output) rename() error {
	if o.overwrite {
		return os.Rename(o.file.Name(), o.path)
	}
	err := osfile.RenameNew(o.file.Name(), o.path)
	if errors.Is(err, fs.ErrExist) {
		return fault.New(fault.Exists, "%s was created by another process in the meantime", o.path)
	}
	return err
}

func (o *output) discard() {
	_ = o.file.Close()
	_ = os.Remove(o.file.Name())
}

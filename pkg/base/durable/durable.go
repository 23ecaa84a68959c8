// Package durable writes files atomically: after a crash or a power cut, a file has either its old or its new content.
package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
)

// WriteFile replaces the file at path, with the given mode regardless of the umask. If it returns nil, the new content survives a power
// cut. If it fails, the old state remains, unless only the directory sync failed, in which case the new file is in place. If several
// writers run concurrently, the last one wins.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), prefix(path)+"*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, stripTempName(err))
	}
	_, err = f.Write(data)
	for _, do := range []func() error{func() error {
		return f.Chmod(mode)
	}, f.Sync, f.Close, func() error { return os.Rename(f.Name(), path) }} {
		if err == nil {
			err = do()
		}
	}
	if err != nil {
		_ = errors.Join(f.Close(), os.Remove(f.Name())) // report the first error, which is the cause
		return fmt.Errorf("write %s: %w", path, stripTempName(err))
	}
	return SyncDir(filepath.Dir(path))
}

// stripTempName removes the random name of the temporary file from an error, so that a repeated failure has the same message.
func stripTempName(err error) error {
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &path):
		return path.Err
	case errors.As(err, &link):
		return link.Err
	default:
		return err
	}
}

// SyncDir makes the creation, renaming and removal of a directory's entries survive a power cut.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("sync directory: %w", err)
	}
	if err = d.Sync(); errors.Is(err, syscall.EINVAL) || runtime.GOOS == "windows" {
		err = nil // some file systems cannot fsync a directory, and Windows refuses it for a directory that is opened for reading
	}
	if err = errors.Join(err, d.Close()); err != nil {
		return fmt.Errorf("sync directory %s: %w", dir, err)
	}
	return nil
}

// Leftovers lists the temporary files that an interrupted WriteFile has left for these paths. A missing directory is treated as empty.
func Leftovers(paths ...string) (list []string, err error) {
	for _, path := range paths {
		dir := filepath.Dir(path)
		entries, err := os.ReadDir(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("search for leftovers of interrupted writes: %w", err)
		}
		for _, e := range entries {
			if e.Type().IsRegular() && IsLeftover(path, e.Name()) {
				list = append(list, filepath.Join(dir, e.Name()))
			}
		}
	}
	return list, nil
}

// IsLeftover reports whether the base name name belongs to a temporary file that WriteFile created for path.
func IsLeftover(path, name string) bool {
	random, ok := strings.CutPrefix(name, prefix(path))
	return ok && random != "" && strings.Trim(random, "0123456789") == ""
}

func prefix(path string) string { return "." + filepath.Base(path) + "." }

// Remove deletes a file, so that it stays deleted after a crash. A missing file is not an error.
func Remove(path string) error {
	switch err := os.Remove(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err //nolint:wrapcheck // it names the action and the file
	}
	return SyncDir(filepath.Dir(path))
}

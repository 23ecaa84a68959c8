package certstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
)

const lockName = "holdfast.lock"

// lock creates a directory of the store, and locks it until the file is closed. If wait is false and the directory is already
// locked, it returns fault.Busy.
func (s Store) lock(wait bool, dir ...string) (*filelock.File, error) {
	// Use Mkdir, which fails if the cluster has been wiped. MkdirAll would recreate the cluster's directory.
	if err := os.Mkdir(s.path(), 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, wrapFileError(err)
	}
	if entries, _ := os.ReadDir(s.path()); len(entries) > 0 && !s.Exists() { // `down --wipe` would delete them with the store
		return nil, fault.New(fault.Exists, "%s has files that Holdfast did not create: move them to another directory", s.path())
	}
	if err := os.MkdirAll(s.path(dir...), 0o700); err != nil {
		return nil, wrapFileError(err)
	}
	file, err := filelock.Open(filepath.Join(s.path(dir...), lockName), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, wrapFileError(err)
	}
	lock := file.TryLock
	if wait {
		lock = file.Lock
	}
	if err := lock(filelock.Exclusive); err != nil {
		file.Close()
		return nil, fault.New(fault.Busy, "another command or the supervisor is using %s: try again when it has finished", s.path(dir...))
	}
	return file, nil
}

func wrapFileError(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fault.New(fault.Denied, "%w: run the command as root", err)
	}
	return fmt.Errorf("access the certificates: %w", err)
}

// readJSON decodes a JSON file. If the file is missing, it leaves the value unchanged.
func readJSON(path string, value any) error {
	text, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return wrapFileError(err)
	case json.Unmarshal(text, value) != nil:
		return fault.New(fault.Invalid, "%s is damaged", path)
	}
	return nil
}

func writeJSON[T any](path string, value T) error { return document.RewriteFile(path, value, 0o600) }

func removeFiles(paths ...string) error {
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return wrapFileError(err)
		}
	}
	return nil
}

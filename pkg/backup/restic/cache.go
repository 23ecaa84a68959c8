package restic

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

// RepairCache removes the files that a power cut has damaged in a cache directory, because restic does not sync them. With a damaged
// version file, it would run without its cache from then on. No restic may be using the directory.
func RepairCache(dir string) error {
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || isIntact(path) {
			return err
		}
		return os.Remove(path) //nolint:gosec // only root can write to the directory
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// isIntact uses the rule that a repository's files are named after the hash of their content.
func isIntact(path string) bool {
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	if name := filepath.Base(path); name == "version" || name == "CACHEDIR.TAG" {
		content, _ := io.ReadAll(file) // an error leaves it empty or incomplete
		_, noNumber := strconv.ParseUint(string(content), 10, 32)
		return len(content) > 0 && (name != "version" || noNumber == nil)
	}
	sum := sha256.New()
	_, err = io.Copy(sum, file)
	return err == nil && hex.EncodeToString(sum.Sum(nil)) == filepath.Base(path)
}

// Downloads is a second cache, which has only the snapshot and index files that Repository.Fresh has recently read from the storage.
//
// The files never change, because they are named after their content. The only question is whether the storage still has them intact.
type Downloads struct {
	Dir string // nothing else may use it

	mu      sync.Mutex
	emptied time.Time
}

// downloadLife is how long a download shows that the storage has a file intact. It is shorter than the shortest schedule, so that each
// round of backups reads all files.
const downloadLife = 30 * time.Minute

// Fresh runs a reading command that must notice damaged snapshot and index files. The usual cache would hide them, also those that restic
// has just written. Without Downloads, it reads all files from the storage.
func (r Repository) Fresh(read func(Repository) error) error {
	d := r.Downloads
	if d == nil {
		return read(r.WithoutCache())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.emptied) > downloadLife {
		if cmp.Or(os.RemoveAll(d.Dir), os.MkdirAll(d.Dir, 0o700)) != nil {
			return read(r.WithoutCache())
		}
		d.emptied = time.Now()
	}
	r.CacheDir = d.Dir
	err := read(r)
	if err != nil { // restic may have kept a damaged file
		d.emptied = time.Time{}
	}
	return err
}

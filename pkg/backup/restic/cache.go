package restic

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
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

package durable

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// WriteIfChanged writes a file unless its content is unchanged, so that a repeated `up` does not trigger programs that watch the file.
func WriteIfChanged(path string, data []byte, mode os.FileMode) error {
	old, err := os.ReadFile(path)
	if err == nil && string(old) == string(data) {
		if info, statErr := os.Stat(path); statErr == nil && info.Mode().Perm() == mode {
			return nil
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("read %s: %w", path, err)
	}
	return WriteFile(path, data, mode)
}

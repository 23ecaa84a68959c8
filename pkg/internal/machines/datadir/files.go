package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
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
	return durable.WriteFile(path, data, mode)
}

// Command returns a CLI command line that addresses a directory's cluster.
func Command(dir string, words ...string) string {
	if dir == "" || dir == "/var/lib/holdfast" {
		return "holdfast " + shell.Join(words...)
	}
	return "holdfast " + shell.Join(append([]string{"--data-dir", dir}, words...)...)
}

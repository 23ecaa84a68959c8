package supervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// keysExist reports whether all keys exist. It checks only the boot keyring, because that file is assembled from all the other keys and is
// written last.
func (s *startup) keysExist(context.Context) (bool, error) {
	_, err := os.Stat(s.in.Paths.BootKeyring())
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (s *startup) createKeys(context.Context) error {
	return installation.WriteKeys(s.in.Config, s.in.Daemons())
}

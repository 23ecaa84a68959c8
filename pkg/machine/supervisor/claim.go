package supervisor

import (
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
)

// IsLocked reports whether Open has failed because another process has the directory's lock.
func IsLocked(err error) bool { return errors.Is(err, installation.ErrRunning) }

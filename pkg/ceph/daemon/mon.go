package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
)

// mkfsDoneFile is the file in a store that records that its mkfs has finished.
const mkfsDoneFile = "holdfast-made"

// Made reports whether a daemon's store is complete.
func Made(p config.Paths, r config.Ref) bool {
	_, err := os.Stat(filepath.Join(p.Data(r), mkfsDoneFile))
	return err == nil
}

// Mark records that a daemon's store is complete.
func Mark(p config.Paths, r config.Ref) error {
	return durable.WriteFile(filepath.Join(p.Data(r), mkfsDoneFile), nil, 0o644)
}

// MakeMon creates a monitor's store unless it exists. The configuration, initial monitor map and boot keyring must exist. The remains of an
// interrupted mkfs are removed first. That is safe because a monitor never runs before its store is marked as complete.
func MakeMon(ctx context.Context, runner command.Runner, c config.Config, r config.Ref) error {
	if Made(c.Paths, r) {
		return nil
	}
	data := c.Paths.Data(r)
	if err := ensureEmptyDir(data); err != nil {
		return fmt.Errorf("clear the unfinished monitor store of %s: %w", r.Name(), err)
	}
	if _, err := runner.Run(ctx, c.MonMkfsCommand(r)); err != nil {
		return fmt.Errorf("create the monitor store of %s: %w", r.Name(), err)
	}
	return Mark(c.Paths, r)
}

// ensureEmptyDir makes dir an empty directory. The directory itself may be a mount, so it is not removed.
func ensureEmptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return os.Mkdir(dir, 0o750)
	}
	for _, entry := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, entry.Name())))
	}
	return err
}

package installation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
)

// ErrRunning means that the directory has a running supervisor.
var ErrRunning = fault.New(fault.Busy, "a supervisor is already running in this directory")

// LockTimeout is how long to wait for a supervisor that is about to exit.
const LockTimeout = 5 * time.Second

// Claim creates the directory's structure and locks it. The lock lasts until the returned file is closed, and children do not inherit it. A
// directory that contains other programs' files is rejected before anything is written.
func Claim(ctx context.Context, dir string) (*filelock.File, error) {
	if err := CheckDir(dir); err != nil {
		return nil, err
	}
	p := config.Paths{Dir: dir}
	if err := cmp.Or(os.MkdirAll(p.Run(), 0o755), p.EnsureLog()); err != nil {
		return nil, fmt.Errorf("make directory: %w", err)
	}
	lock, err := filelock.Open(filepath.Join(p.Run(), "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("open the directory's lock: %w", err)
	}
	limited, cancel := context.WithTimeout(ctx, LockTimeout)
	defer cancel()
	err = wait.Poll(limited, 20*time.Millisecond, func(context.Context) (bool, error) {
		err := lock.TryLock(filelock.Exclusive)
		return err == nil, err
	})
	if err != nil {
		lock.Close()
		if errors.Is(err, fault.Busy) {
			return nil, ErrRunning
		}
		return nil, fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if err := removePartialFiles(dir); err != nil {
		return nil, errors.Join(fmt.Errorf("remove the leftovers of interrupted writes: %w", err), lock.Close())
	}
	return lock, nil
}

// isLeftover reports whether an entry was left by an interrupted first `up`, an earlier agent, or mkfs.ext4.
func isLeftover(entry os.DirEntry) bool {
	if entry.IsDir() {
		return slices.Contains([]string{"run", "log", PlansDir, LostFound}, entry.Name())
	}
	return durable.IsLeftover(config.StateFile(""), entry.Name()) && entry.Type().IsRegular()
}

// removePartialFiles removes partly written state files. The lock is held, so no process is writing one.
func removePartialFiles(dir string) error {
	halves, err := durable.Leftovers(config.StateFile(dir), sizing.LimitFile(dir))
	for _, path := range halves {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}

// CheckDir rejects a directory that neither belongs to Holdfast nor is empty. A directory counts as empty if it contains only plans and the
// leftovers of an interrupted first `up` (run/, log/ and a partial state file).
func CheckDir(dir string) error {
	if !filepath.IsAbs(dir) {
		return fault.New(fault.Invalid, "--data-dir %s is not an absolute path", dir)
	}
	if len(dir) > maxDataDir {
		return fault.New(fault.Invalid, "--data-dir %s is %d bytes long, but the limit is %d, because the path of a unix socket in it must be "+
			"shorter than 108 bytes; use a shorter path", dir, len(dir), maxDataDir)
	}
	_, err := LoadState(dir)
	if err == nil || !errors.Is(err, fault.NotFound) {
		if errors.Is(err, fault.Invalid) {
			return fmt.Errorf("%w: choose another --data-dir", err)
		}
		return err
	}
	if err := datadir.CheckName(dir); err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("read --data-dir: %w", err)
	}
	if target, notLink := os.Readlink(dir); err != nil && notLink == nil {
		return fault.New(fault.Precondition, "--data-dir %s is a symbolic link to %s, which does not exist: mount the disk that has it, "+
			"or create that directory", dir, target)
	}
	for _, entry := range entries {
		if !isLeftover(entry) {
			return fault.New(fault.Precondition,
				"--data-dir %s is not empty (it contains %s) and is not a Holdfast data directory: nothing was changed; choose another directory",
				dir, entry.Name())
		}
	}
	return nil
}

// PlansDir is where the agent keeps plans, below the cluster's directory.
const PlansDir = "plans"

// LostFound is the directory that mkfs.ext4 creates in a file system's root.
const LostFound = "lost+found"

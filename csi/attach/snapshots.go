package attach

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// snapDir is the snapshot directory inside every CephFS directory. Clients synthesize it, and the MDS cannot resolve a path through it, so
// it cannot be mounted directly.
const snapDir = "/.snap/"

// source splits a path into the directory to mount and the path inside that mount. The inner path is "/" unless the path leads into a
// snapshot.
func source(path string) (mounted, inside string) {
	above, below, ok := strings.Cut(path, snapDir)
	if !ok {
		return path, "/"
	}
	if above == "" {
		above = "/"
	}
	return above, snapDir + below
}

// bindSubpath bind-mounts a path inside a mount to target.
func bindSubpath(mounted, inside, target string) error {
	err := unix.Mount(strings.TrimSuffix(mounted+inside, "/"), target, "", unix.MS_BIND, "")
	if errors.Is(err, unix.ENOENT) && inside != "/" {
		return fault.New(fault.NotFound, "snapshot %s does not exist: was it removed in Ceph?", inside)
	}
	if err != nil {
		return fmt.Errorf("bind %s to %s: %w", mounted+inside, target, err)
	}
	return nil
}

// mountKernelSubpath mounts a directory on a temporary mount point with the kernel's client, and bind-mounts a path inside it to target.
func (d *Directories) mountKernelSubpath(ctx context.Context, devices, inside, target string, flags uintptr, data string) error {
	aside, err := os.MkdirTemp("", "holdfast-snapshot-")
	if err != nil {
		return fmt.Errorf("create a mount point: %w", err)
	}
	if err := d.mount(ctx, devices, aside, flags, data); err != nil {
		return errors.Join(err, os.Remove(aside))
	}
	err = bindSubpath(aside, inside, target)
	if gone := unix.Unmount(aside, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); gone != nil {
		return errors.Join(err, fmt.Errorf("unmount %s: %w", aside, gone))
	}
	return errors.Join(err, os.Remove(aside))
}

package csiclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// find returns the recorded target that is the same mount point as a path, or "".
func (m mountRecord) find(path string) string {
	if slices.Contains(m.Targets, path) {
		return path
	}
	path = pathid.Resolve(path)
	for _, target := range m.Targets {
		// The parents are compared, because all mount points of one volume lead to the same place.
		if other := pathid.Resolve(target); filepath.Base(other) == filepath.Base(path) && pathid.Same(filepath.Dir(other), filepath.Dir(path)) {
			return target
		}
	}
	return ""
}

// mountPoint returns a target with a link in its last element replaced. The node service and the guard do not follow such a link.
func mountPoint(target string) string {
	if _, err := os.Readlink(target); err == nil {
		return pathid.Resolve(target)
	}
	return target
}

// CheckTarget returns the error with which Mount would refuse a mount point.
func (c *Client) CheckTarget(v Volume, target string, block bool) error {
	if c.mounts(v.ID).find(target) != "" {
		return nil
	}
	return cmp.Or(requireVacant(target, block), c.requireUnclaimed(v.ID, target))
}

// MountsOf returns the mounts of a volume of the cluster in dir that this machine restores after a reboot.
func MountsOf(dir string, driver storage.Driver, name string) (list []MountOptions) {
	for _, m := range (&Client{dir: dir}).recordedMounts() {
		for _, target := range m.Targets {
			if m.Name == name && m.Driver == driver {
				list = append(list, MountOptions{
					Target: target, Block: m.Block, ReadOnly: m.ReadOnly, Confined: m.Confined, AllowSetuid: m.AllowSetuid != nil && *m.AllowSetuid,
					PageCache: m.PageCache,
				})
			}
		}
	}
	return list
}

// requireVacant returns an error if the target is not empty or is already a mount point. Mounting would hide the files there. Unmounting
// could remove them, because the node service treats anything at a target as left over from an earlier mount of the volume.
func requireVacant(target string, block bool) error {
	existing, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(pathid.Resolve(target)))
	if err != nil {
		return fmt.Errorf("read the mount table: %w", err)
	}
	if len(existing) > 0 {
		on := existing[len(existing)-1]
		return fault.New(fault.Precondition, "%s (%s) is mounted at %s: unmount it first, or choose another path", on.Source, on.FSType, target)
	}
	info, err := os.Stat(target)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("inspect %s: %w", target, err)
	case block && info.IsDir():
		return fault.New(fault.Precondition, "%s is a directory: a raw block device appears as a file, so choose a path that does not exist",
			target)
	case block && (!info.Mode().IsRegular() || info.Size() > 0):
		return fault.New(fault.Precondition, "%s exists and is not empty: choose a file that does not exist", target)
	case block:
		return nil
	case !info.IsDir():
		return fault.New(fault.Precondition, "%s is not a directory: choose a directory that is empty or does not exist", target)
	}
	return requireEmptyDir(target)
}

func requireEmptyDir(folder string) error {
	opened, err := os.Open(folder)
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }()
	names, err := opened.Readdirnames(1)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("list the files in %s: %w", folder, err)
	}
	return fault.New(fault.Precondition, "%s contains files (such as %s) that the volume would hide: move them, or choose an empty directory",
		folder, names[0])
}

// sync flushes a volume that is mounted on this machine, so that a snapshot or clone has its cached data.
func (c *Client) sync(ctx context.Context, id string) error {
	if len(c.mounts(id).Targets) == 0 {
		return nil
	}
	release, err := c.KeepMounts(ctx, id)
	if err != nil {
		return err
	}
	defer release()
	present, err := c.mountedTargets(id)
	if err != nil || len(present) == 0 || c.mounts(id).ReadOnly {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- syncTarget(present[0]) }() // all targets share one file system or device
	select {
	case err := <-done:
		if err != nil && !c.wasTaken(ctx, id) {
			return fmt.Errorf("sync the volume's file system at %s before the copy: %w; `holdfast status` shows the state of the mount",
				present[0], err)
		}
		return nil
	case <-ctx.Done():
		return fault.New(fault.Unavailable, "syncing the volume's file system at %s did not finish: %v", present[0], ctx.Err())
	}
}

// wasTaken reports whether another machine has taken the volume. The cached data of this machine is then no longer part of it.
func (c *Client) wasTaken(ctx context.Context, id string) bool {
	v, err := c.Find(ctx, id, "")
	return err == nil && errors.Is(c.requirePublishedHere(ctx, v), ErrTaken)
}

func syncTarget(target string) error {
	opened, err := os.Open(target)
	if err != nil {
		return err
	}
	defer func() { _ = opened.Close() }()
	info, err := opened.Stat()
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return opened.Sync() // a raw block device
	}
	return os.NewSyscallError("syncfs", unix.Syncfs(int(opened.Fd())))
}

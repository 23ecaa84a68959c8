package attach

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// Adopt recovers from a lost record or a lost mount at target. It looks for a running ceph-fuse that still has the directory mounted on
// this node, at target or in a pod's directory, and makes that mount available at target. It returns false if there is no such mount. The
// caller must check whether the mount responds.
func (d *Directories) Adopt(ctx context.Context, dir Directory, target string) (Mount, bool, error) {
	mounter, _, err := d.choose(ctx, dir)
	if err != nil || mounter != UserFS {
		return Mount{}, false, err
	}
	status, err := d.keeper.Describe(ctx, ID(dir.Volume))
	if errors.Is(err, fault.NotFound) {
		return Mount{}, false, nil
	}
	if err != nil {
		return Mount{}, false, err
	}
	if !status.Alive || status.Spec.ReadOnly != dir.ReadOnly {
		return Mount{}, false, nil
	}
	list, err := fuseMounts(status)
	if err != nil {
		return Mount{}, false, err
	}
	// A subdirectory of the volume (a pod's subPath) is not the volume.
	_, root := source(dir.Path)
	list = slices.DeleteFunc(list, func(m *mountinfo.Info) bool { return m.Root != root })
	found, err := rebindMount(status, list, root, target)
	if err != nil || !found {
		return Mount{}, false, err
	}
	// Finish handing the mount over to target (see mountUser), in case a crash interrupted that step.
	if err := unix.Unmount(status.Path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); ignore(ignore(err, unix.EINVAL), unix.ENOENT) != nil {
		return Mount{}, false, fmt.Errorf("hand over %s: %w", status.Path, err)
	}
	d.log.Info("adopted a working mount", logging.KeyVolume, dir.Volume, logging.KeyPath, target, "pid", status.PID)
	return Mount{Mounter: UserFS, Volume: dir.Volume, Target: target, Current: status.Current}, true, nil
}

// fuseMounts lists the mounts of an attachment's ceph-fuse. It reads only the mount table, so a dead file system cannot block it. The
// kernel reuses device numbers, so the mount's source must match too.
func fuseMounts(status attachd.Status) ([]*mountinfo.Info, error) {
	if status.Device == "" {
		return nil, nil
	}
	list, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) { return !isMountOf(m, status), false })
	if err != nil {
		return nil, fmt.Errorf("read mount table: %w", err)
	}
	return list, nil
}

func isMountOf(m *mountinfo.Info, status attachd.Status) bool {
	return fmt.Sprintf("%d:%d", m.Major, m.Minor) == status.Device && m.Source == attachd.Source(status.Spec.ID)
}

// topmost returns the visible mount at path, or nil if there is none.
func topmost(path string) (*mountinfo.Info, error) {
	list, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(path))
	if err != nil {
		return nil, fmt.Errorf("read mount table: %w", err)
	}
	if len(list) == 0 {
		return nil, nil
	}
	return list[len(list)-1], nil
}

// rebindMount bind-mounts one of the mounts in list to target. All mounts in list must have the given root. It returns false if none of
// them is still mounted.
func rebindMount(status attachd.Status, list []*mountinfo.Info, root, target string) (bool, error) {
	at, err := topmost(target)
	if err != nil {
		return false, err
	}
	if at != nil && at.Root == root && isMountOf(at, status) {
		return true, nil
	}
	for _, from := range list {
		if from.Mountpoint == target { // another mount covers it
			continue
		}
		if at != nil {
			if err := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
				return false, fmt.Errorf("unmount %s: %w", target, err)
			}
		}
		if err := unix.Mount(from.Mountpoint, target, "", unix.MS_BIND, ""); err != nil {
			continue // the mount was removed meanwhile
		}
		if at, err = topmost(target); err != nil {
			return false, err
		}
		if at != nil && at.Root == root && isMountOf(at, status) {
			return true, makeWritable(at, status.Spec.ReadOnly)
		}
	}
	return false, nil
}

// makeWritable clears the read-only flag that a bind mount inherits from a read-only publication.
func makeWritable(at *mountinfo.Info, readOnly bool) error {
	flags, _ := MountOptions([]string{at.Options})
	if readOnly || flags&unix.MS_RDONLY == 0 {
		return nil
	}
	if err := unix.Mount("", at.Mountpoint, "", flags&^unix.MS_RDONLY|unix.MS_BIND|unix.MS_REMOUNT, ""); err != nil {
		return errors.Join(fmt.Errorf("make %s writable: %w", at.Mountpoint, err), unix.Unmount(at.Mountpoint, unix.MNT_DETACH))
	}
	return nil
}

// Release stops a mount's ceph-fuse process after the target was unmounted. A kernel mount has no process to stop. The error is fault.Busy
// while other mounts use the process.
func (d *Directories) Release(ctx context.Context, volume, mounter string) error {
	if mounter == KernelFS {
		return nil
	}
	if status, err := d.keeper.Describe(ctx, ID(volume)); err == nil && status.Alive {
		list, err := fuseMounts(status)
		if err != nil {
			return err
		}
		dir, _ := filepath.EvalSymlinks(filepath.Dir(status.Path)) // the mount table shows no links
		for _, m := range list {
			if m.Mountpoint != status.Path && m.Mountpoint != filepath.Join(dir, filepath.Base(status.Path)) {
				return fault.New(fault.Busy, "the volume is still mounted at %s: unpublish it there first", m.Mountpoint)
			}
		}
	}
	err := d.keeper.Stop(ctx, ID(volume))
	if mounter == "" && (errors.Is(err, fault.Unsupported) || errors.Is(err, fault.Unavailable)) {
		return nil // unknown mounter and no attach daemon: it was a kernel mount
	}
	return err
}

// Discard stops a ceph-fuse whose mount is known to be dead because its client was fenced, even if the mount is still in use.
func (d *Directories) Discard(ctx context.Context, volume string) error {
	d.log.Warn("stopping a ceph-fuse process whose mount is dead", logging.KeyVolume, volume)
	return d.keeper.Discard(ctx, ID(volume))
}

package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/csi/attach"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// mounts is the interface for reading and changing the mount table.
type mounts interface {
	// At returns the topmost mount on path, or nil. It accesses no file system, so a dead one cannot block it.
	At(path string) (*mountinfo.Info, error)
	Mount(device, target, fs string, options []string, readOnly bool) error
	// Bind bind-mounts source to target.
	Bind(source, target string, readOnly bool) error
	// Unmount removes the topmost mount. The error is fault.Busy while it is in use.
	Unmount(target string) error
	// Drop lazily unmounts everything on target, even if it is in use. It is for dead mounts.
	Drop(target string) error
}

type system struct{}

var _ mounts = system{}

func (system) At(path string) (*mountinfo.Info, error) {
	list, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(path))
	if err != nil {
		return nil, fmt.Errorf("read mount table: %w", err)
	}
	if len(list) == 0 {
		return nil, nil
	}
	return list[len(list)-1], nil
}

func (system) Mount(device, target, fs string, options []string, readOnly bool) error {
	flags, data := attach.MountOptions(options)
	if readOnly {
		flags |= unix.MS_RDONLY
	}
	if err := unix.Mount(device, target, fs, flags, data); err != nil {
		return fmt.Errorf("mount %s (%s) on %s: %w", device, fs, target, err)
	}
	return nil
}

func (system) Bind(source, target string, readOnly bool) error {
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("bind %s to %s: %w", source, target, err)
	}
	if !readOnly {
		return nil
	}
	// A bind mount ignores other flags, so it needs a remount. The remount must repeat the current flags, or it would drop nosuid and the
	// like (mount_namespaces(7): locked flags).
	var st unix.Statfs_t
	flags := uintptr(unix.MS_BIND | unix.MS_REMOUNT | unix.MS_RDONLY)
	err := unix.Statfs(target, &st)
	if err == nil {
		for _, f := range []uintptr{unix.MS_NOSUID, unix.MS_NODEV, unix.MS_NOEXEC} { // the ST_* flags have the same values as the MS_* flags
			flags |= uintptr(st.Flags) & f
		}
		for st1, ms := range map[uintptr]uintptr{
			unix.ST_NOATIME: unix.MS_NOATIME, unix.ST_NODIRATIME: unix.MS_NODIRATIME, unix.ST_RELATIME: unix.MS_RELATIME,
		} {
			if uintptr(st.Flags)&st1 != 0 {
				flags |= ms
			}
		}
		err = unix.Mount("", target, "", flags, "")
	}
	if err != nil {
		return errors.Join(fmt.Errorf("make %s read-only: %w", target, err), unix.Unmount(target, unix.MNT_DETACH))
	}
	return nil
}

func (system) Unmount(target string) error {
	err := unix.Unmount(target, unix.UMOUNT_NOFOLLOW)
	if errors.Is(err, unix.EBUSY) {
		return fault.As(fault.Busy, fmt.Errorf("unmount %s: a process is still using it: %w", target, err))
	}
	if err != nil {
		return fmt.Errorf("unmount %s: %w", target, err)
	}
	return nil
}

func (system) Drop(target string) error {
	for range 16 {
		err := unix.Unmount(target, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", target, err)
		}
	}
	return fault.New(fault.Busy, "unmount %s: the path is still mounted", target)
}

// resolvePath returns the path as it appears in the mount table, with the symbolic links of its parent directory resolved. It does not
// access the last element, which may be a dead mount.
func resolvePath(path string) string {
	path = filepath.Clean(path)
	dir, err := filepath.EvalSymlinks(filepath.Dir(path))
	if err != nil {
		return path
	}
	return filepath.Join(dir, filepath.Base(path))
}

// unmountOne unmounts path if it is mounted. It drops a dead mount.
func unmountOne(m mounts, path string) error {
	for range 16 {
		at, err := m.At(path)
		if err != nil || at == nil {
			return err
		}
		if err := m.Unmount(path); err != nil {
			if errors.Is(err, fault.Busy) {
				return err
			}
			return m.Drop(path)
		}
	}
	return fault.New(fault.Busy, "unmount %s: the path is still mounted", path)
}

// statfsAndRoot calls statfs on path and also stats its root, because ceph-fuse serves statfs from memory.
func statfsAndRoot(path string) (st unix.Statfs_t, err error) {
	if err = unix.Statfs(path, &st); err == nil {
		_, err = os.Stat(path)
	}
	return st, err
}

// dead reports whether the file system at path is dead.
func dead(path string) bool {
	st, err := statfsAndRoot(path)
	return isDead(st, err)
}

// isDead reports whether a file system's response means that it is permanently unusable: its FUSE process died, its CephFS client was
// blocklisted, or it shut down after device errors.
func isDead(st unix.Statfs_t, err error) bool {
	for _, errno := range []unix.Errno{unix.ENOTCONN, unix.ESTALE, unix.ECONNABORTED, unix.ESHUTDOWN, unix.EIO} {
		if errors.Is(err, errno) {
			return true
		}
	}
	// The kernel's CephFS client returns EACCES permanently once the MDS has rejected its session (fs/ceph/mds_client.c,
	// CEPH_MDS_SESSION_REJECTED). On any other file system, EACCES is an ordinary permission error, and must not cause a ceph-fuse that pods
	// use to be stopped.
	return st.Type == unix.CEPH_SUPER_MAGIC && errors.Is(err, unix.EACCES)
}

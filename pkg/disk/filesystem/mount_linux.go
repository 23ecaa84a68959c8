package filesystem

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"unsafe"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// MountedFrom reports whether the device is mounted at path. It returns fault.Precondition if a different device is mounted there.
func MountedFrom(device, path string) (bool, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("check mount point: %w", err)
	}
	mounts, err := mountinfo.GetMounts(func(m *mountinfo.Info) (skip, stop bool) { return m.Mountpoint != resolved, false })
	if err != nil || len(mounts) == 0 {
		return false, err
	}
	var stat unix.Stat_t
	if err := unix.Stat(device, &stat); err != nil {
		return false, fmt.Errorf("stat %s: %w", device, err)
	}
	if m := mounts[len(mounts)-1]; m.Major != int(unix.Major(stat.Rdev)) || m.Minor != int(unix.Minor(stat.Rdev)) {
		return false, fault.New(fault.Precondition, "a different device is mounted at %s: found %s, expected %s", path, m.Source, device)
	}
	return true, nil
}

// Mount creates the directory and mounts a device on it.
func Mount(kind, device, path string) error {
	if err := os.MkdirAll(path, 0o755); err != nil {
		return fmt.Errorf("mount %s: %w", device, err)
	}
	if err := unix.Mount(device, path, kind, unix.MS_NOATIME, ""); err != nil {
		return fmt.Errorf("mount %s at %s: %w", device, path, err)
	}
	return nil
}

// Unmount unmounts a path.
func Unmount(path string) error {
	if err := unix.Unmount(path, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", path, err)
	}
	return nil
}

// geometry is XFS_IOC_FSGEOMETRY_V1 (xfs_fs.h): _IOR('X', 100, struct xfs_fsop_geom_v1), 112 bytes; blocksize is its first field,
// datablocks is at offset 32.
const geometry = 2<<30 | 112<<16 | 'X'<<8 | 100

// MountedSize returns the kernel's current size of the file system on device, which is mounted at path.
func MountedSize(kind, device, path string) (storage.Bytes, error) {
	if kind != XFS {
		info, err := Probe(device) // ext4 updates its superblock in the device's page cache
		return info.Size, err
	}
	f, err := os.Open(path)
	if err != nil {
		return 0, fmt.Errorf("read size of xfs: %w", err)
	}
	defer f.Close()
	var buf [112]byte
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), geometry, uintptr(unsafe.Pointer(&buf[0]))); errno != 0 { //nolint:gosec // the ioctl needs a pointer; package unix documents this pattern
		return 0, fmt.Errorf("read size of xfs at %s: %w", path, errno)
	}
	return infoFromBlocks(XFS, binary.NativeEndian.Uint64(buf[32:]), uint64(binary.NativeEndian.Uint32(buf[:]))).Size, nil
}

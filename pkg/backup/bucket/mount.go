package bucket

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/hanwen/go-fuse/v2/fuse"
	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
)

const filesystemType = "fuse.holdfast-bucket"

// mount opens the device itself, because the library lets child processes inherit it. After a kill, such a daemon would keep the file
// system alive without a server, and every access would hang.
func mount(files fuse.RawFileSystem, dir string) (*fuse.Server, error) {
	const maxRead = 1 << 20
	device, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open /dev/fuse: %w", err)
	}
	options := fmt.Sprintf("fd=%d,rootmode=40000,user_id=%d,group_id=%d,max_read=%d", device, os.Geteuid(), os.Getegid(), maxRead)
	if err := unix.Mount("bucket", dir, filesystemType, unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, options); err != nil {
		return nil, errors.Join(err, unix.Close(device))
	}
	server, err := fuse.NewServer(files, fmt.Sprint("/dev/fd/", device), // the server closes the device
		&fuse.MountOptions{DisableXAttrs: true, DisableSplice: true, MaxWrite: maxRead})
	if err != nil {
		return nil, errors.Join(err, unmount(dir))
	}
	return server, nil
}

// unmount also stops the server if another process has copied the mount into its namespace.
func unmount(dir string) error {
	return unix.Unmount(dir, unix.MNT_DETACH|unix.MNT_FORCE|unix.UMOUNT_NOFOLLOW)
}

// Unmount removes the file system that a killed backup has left in its directory. It leaves any other.
func Unmount(dir string) error {
	data := filepath.Join(pathid.Resolve(dir), backup.DataDir)
	mounts, err := mountinfo.GetMounts(mountinfo.SingleEntryFilter(data))
	if len(mounts) > 0 && mounts[0].FSType == filesystemType {
		return unmount(data)
	}
	return err
}

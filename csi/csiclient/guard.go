package csiclient

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A guarded mount point has the immutable flag (chattr +i) on its underlying directory or file. The flag survives a reboot and also applies
// to root. A program that writes to the mount point while the volume is not mounted therefore gets an error instead of filling the system
// disk.

// immutable is FS_IMMUTABLE_FL of ioctl_iflags(2).
const immutable = 0x10

// Guard makes writes to a mount point fail whenever its volume is not mounted. Mount calls Guard but ignores its error, so call Guard again
// to find out whether the file system supports guarding. A mount point that contains files stays writable, so that the files can be moved.
func Guard(target string) error { return setImmutable(target, true) }

// unguard makes a mount point an ordinary directory or file again. It ignores errors: where the flag cannot be cleared, it could not have
// been set either.
func unguard(target string) { _ = setImmutable(target, false) }

func setImmutable(target string, on bool) error {
	point, err := openBelowMount(mountPoint(target))
	if err != nil {
		return fmt.Errorf("open the mount point %s: %w", target, err)
	}
	defer point.Close()
	if on {
		if names, _ := point.Readdirnames(1); len(names) > 0 {
			return fmt.Errorf("the mount point %s contains files", target)
		}
		if info, err := point.Stat(); err != nil || !info.IsDir() && info.Size() > 0 {
			return errors.Join(fmt.Errorf("the mount point %s is not empty", target), err)
		}
	}
	old, err := unix.IoctlGetUint32(int(point.Fd()), unix.FS_IOC_GETFLAGS)
	flags := old &^ immutable
	if on {
		flags |= immutable
	}
	if err == nil && flags != old {
		err = unix.IoctlSetPointerInt(int(point.Fd()), unix.FS_IOC_SETFLAGS, int(flags))
	}
	if err != nil {
		return fmt.Errorf("change the immutable flag of %s: %w", target, err)
	}
	return nil
}

// openBelowMount opens the directory or file that is hidden under the mount at target. It reaches it through a clone of the parent
// directory's mount, because the clone does not include submounts (open_tree(2), Linux 5.2).
func openBelowMount(target string) (*os.File, error) {
	parent, err := unix.OpenTree(unix.AT_FDCWD, filepath.Dir(target), unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(parent)
	fd, err := unix.Openat(parent, filepath.Base(target), unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), target), nil
}

// GuardAll guards the mount points of the cluster in dir, where that is possible.
func GuardAll(dir string) { eachTarget(dir, func(target string) { _ = Guard(target) }) }

// DeviceTargets returns the paths at which the cluster in dir exposes raw block volumes. Such a path must be unmounted when its device is
// removed. Otherwise it would refer to the next device that gets the same device number.
func DeviceTargets(dir string) ([]string, error) {
	table, err := readMountTable()
	var targets []string
	for _, m := range (&Client{dir: dir}).recordedMounts() {
		if present, _ := table.split(m, ""); m.Block {
			for _, target := range present {
				targets = append(targets, mountPoint(target))
			}
		}
	}
	return targets, err
}

// Unguard makes all mount points of the cluster in dir writable again, before the cluster is removed.
func Unguard(dir string) { eachTarget(dir, unguard) }

func eachTarget(dir string, do func(string)) {
	for _, m := range (&Client{dir: dir}).recordedMounts() {
		for _, target := range m.Targets {
			do(target)
		}
	}
}

package osfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/filelock"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// HasWriter reports whether a file is open or locked for writing, also by this process, or whether a block device is in use. It cannot see
// a process without locks on another machine, nor another user's process if the file is not the caller's.
func HasWriter(path string) bool {
	file, err := os.OpenFile(path, os.O_RDONLY|NonBlock, 0)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	if IsDevice(path) {
		return isClaimed(path) || hasWritableDescriptor(file)
	}
	lock := unix.Flock_t{Type: unix.F_RDLCK, Whence: io.SeekStart}
	if unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK {
		return true
	}
	switch err := tryReadLease(file); {
	case err == nil:
		return false
	case errors.Is(err, unix.EAGAIN):
		return true
	}
	return hasWritableDescriptor(file)
}

// tryReadLease returns EAGAIN if the file is open for writing, which includes mappings, loop devices and other containers (fcntl(2),
// F_SETLEASE). It waits briefly, because a forked child shares the descriptors that this process has just closed.
func tryReadLease(file *os.File) (err error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &fs); err != nil {
		return err
	}
	switch uint32(fs.Type) {
	case unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC: // these also return EAGAIN without the server's delegation
		return errors.ErrUnsupported
	}
	ctx, cancel := context.WithTimeout(context.Background(), 250*time.Millisecond)
	defer cancel()
	_ = wait.Until(ctx, 5*time.Millisecond, func() (bool, error) {
		_, err = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
		return !errors.Is(err, unix.EAGAIN), nil
	})
	if err == nil {
		_, _ = unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_UNLCK) // closing releases it too
	}
	return err
}

// isClaimed reports whether a block device is mounted, or has another exclusive user.
func isClaimed(path string) bool {
	device, err := filelock.OpenDevice(path, os.O_RDONLY)
	if err == nil {
		_ = device.Close()
	}
	return errors.Is(err, unix.EBUSY)
}

// hasWritableDescriptor searches the visible processes. It compares the kernel's names, because stat(2) hangs on a dead mount.
func hasWritableDescriptor(file *os.File) bool {
	name, err := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", file.Fd()))
	if err != nil {
		return false
	}
	links, _ := filepath.Glob("/proc/[0-9]*/fd/*")
	for _, link := range links {
		if target, _ := os.Readlink(link); target != name {
			continue
		}
		if info, err := os.Lstat(link); err == nil && info.Mode()&0o200 != 0 { // the link's mode shows the access mode
			return true
		}
	}
	return false
}

// DeviceWrites returns a value that changes when a block device is written to, and "" for a file.
func DeviceWrites(info os.FileInfo) string {
	number, ok := deviceNumber(info)
	if !ok {
		return ""
	}
	text, _ := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(number), unix.Minor(number)))
	if fields := strings.Fields(string(text)); len(fields) > 13 {
		return fields[6] + " " + fields[13] // the sectors written and discarded (Documentation/block/stat.rst)
	}
	return ""
}

func deviceNumber(info os.FileInfo) (uint64, bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode().Type() != os.ModeDevice {
		return 0, false
	}
	return stat.Rdev, true
}

package attach

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// This file manages loop devices; see loop(4). Each device that Holdfast creates has a tag in lo_file_name, so it can be found even if its
// backing file is gone. Autoclear is off: a loop device exists until it is explicitly detached.

// loopAttach puts a loop device with direct I/O on file and returns its path.
func loopAttach(ctx context.Context, file, tag string, readOnly bool) (string, error) {
	mode := os.O_RDWR
	if readOnly {
		mode = os.O_RDONLY
	}
	backing, err := os.OpenFile(file, mode, 0)
	if err != nil {
		return "", fmt.Errorf("open %s: %w", file, err)
	}
	defer backing.Close()
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return "", fault.As(fault.Unsupported, fmt.Errorf("loop devices are not available (run modprobe loop): %w", err))
	}
	defer control.Close()
	path := ""
	err = wait.Until(ctx, 20*time.Millisecond, func() (bool, error) {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return false, fmt.Errorf("find a free loop device: %w", err)
		}
		path = fmt.Sprintf("/dev/loop%d", n)
		err = loopConfigure(path, n, int(backing.Fd()), tag, readOnly)
		return err == nil, ignore(err, unix.EBUSY) // another process took the device: try the next one
	})
	if err != nil {
		return "", fmt.Errorf("set up loop device on %s: %w", file, err)
	}
	return path, nil
}

func loopConfigure(path string, n, backing int, tag string, readOnly bool) error {
	device, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) { // a /dev without devtmpfs
		if err = unix.Mknod(path, unix.S_IFBLK|0o660, int(unix.Mkdev(7, uint32(n)))); err == nil {
			device, err = os.OpenFile(path, os.O_RDWR, 0)
		}
	}
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer device.Close()
	config := unix.LoopConfig{Fd: uint32(backing)}
	config.Info.Flags = unix.LO_FLAGS_DIRECT_IO
	if readOnly {
		config.Info.Flags |= unix.LO_FLAGS_READ_ONLY
	}
	copy(config.Info.File_name[:], tag)
	if err := unix.IoctlLoopConfigure(int(device.Fd()), &config); err != nil {
		return fmt.Errorf("configure %s: %w", path, err)
	}
	return SetReadOnly(path, false) // clear the previous user's flag; LO_FLAGS_READ_ONLY is separate
}

// loopStatus is the kernel's status of a loop device in use.
type loopStatus struct {
	path  string
	tag   string
	dev   uint64 // device number of the backing file
	inode uint64
}

// loopGet returns a loop device's state, or ENXIO if the device is not in use.
func loopGet(path string) (loopStatus, error) {
	device, err := os.Open(path)
	if err != nil {
		return loopStatus{}, err
	}
	defer device.Close()
	info, err := unix.IoctlLoopGetStatus64(int(device.Fd()))
	if err != nil {
		return loopStatus{}, fmt.Errorf("status of %s: %w", path, err)
	}
	name, _, _ := bytes.Cut(info.File_name[:], []byte{0})
	return loopStatus{path: path, tag: string(name), dev: info.Device, inode: info.Inode}, nil
}

// taggedLoops lists the loop devices that are tagged with id. There can be several if a helper died while its device was mounted.
// taggedLoops never opens the devices of other programs, because closing such a device can block while another cluster is unresponsive.
//
// It omits a device whose export is mounted only in another mount namespace. That device belongs to another node on the same kernel. If
// it were freed, that node's raw mounts would lead to the next user of the device number.
func taggedLoops(id string) ([]loopStatus, error) {
	files, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		return nil, err
	}
	var list []loopStatus
	for _, f := range files {
		backing, _ := os.ReadFile(f)
		path := strings.TrimSpace(string(backing))
		// The path is "/", or "/ (deleted)", if the export was unmounted, or if the container that opened it has exited.
		isUnmounted := strings.HasPrefix(path, "/ ") || path == "/"
		if !strings.Contains(path, id) && !isUnmounted {
			continue
		}
		s, err := loopGet("/dev/" + filepath.Base(filepath.Dir(filepath.Dir(f))))
		if err == nil && s.tag == tagPrefix+id && (isUnmounted || s.isBackedBy(path)) {
			list = append(list, s)
		}
	}
	return list, nil
}

// isBackedBy reports whether the device is backed by exactly this file. A recreated FUSE mount has another device number.
func (s loopStatus) isBackedBy(file string) bool {
	var st unix.Stat_t
	if unix.Stat(file, &st) != nil {
		return false
	}
	return st.Ino == s.inode && st.Dev == s.dev
}

// loopDetach frees the device if it still has the tag, and waits until it is free. If the device is still mounted or open when ctx is done,
// the error is fault.Busy, and the kernel frees the device on its last close (see loopCancelAutoclear).
func loopDetach(ctx context.Context, path, tag string) error {
	err := wait.Until(ctx, pollInterval, func() (bool, error) {
		s, err := loopGet(path)
		if errors.Is(err, unix.ENXIO) || errors.Is(err, os.ErrNotExist) {
			return true, nil
		}
		if err != nil {
			return false, err
		}
		if s.tag != tag {
			return true, nil // freed, and reused by another volume or program
		}
		return false, loopClear(path)
	})
	if errors.Is(err, context.DeadlineExceeded) { // no %w: the timeout must not be mistaken for a slow cluster
		return fault.New(fault.Busy, "detach %s: it is still mounted or open (%v)", path, err)
	}
	if err != nil {
		return fmt.Errorf("detach %s: %w", path, err)
	}
	return nil
}

// loopCancelAutoclear clears the autoclear flag that LOOP_CLR_FD sets on an open device. Otherwise the device could be freed while its next
// user needs it, and its number could go to another volume. It returns ErrLost if the device no longer belongs to the volume.
func loopCancelAutoclear(path, tag string) error {
	device, err := os.Open(path) // keeping it open prevents another close from freeing the device
	if err != nil {
		return Lost("%s: %v", path, err)
	}
	defer device.Close()
	fd := int(device.Fd())
	for range 2 { // the second pass verifies that the first one took effect
		info, err := unix.IoctlLoopGetStatus64(fd)
		if err != nil {
			return Lost("%s is free: %v", path, err)
		}
		if name, _, _ := bytes.Cut(info.File_name[:], []byte{0}); string(name) != tag {
			return Lost("%s is no longer the volume's device", path)
		}
		if info.Flags&unix.LO_FLAGS_AUTOCLEAR == 0 {
			return nil
		}
		info.Flags &^= unix.LO_FLAGS_AUTOCLEAR
		if err := unix.IoctlLoopSetStatus64(fd, info); err != nil {
			return fmt.Errorf("keep %s: %w", path, err)
		}
	}
	info, err := unix.IoctlLoopGetStatus64(fd)
	if err != nil || info.Flags&unix.LO_FLAGS_AUTOCLEAR != 0 {
		return fault.New(fault.Aborted, "reuse %s: another process is detaching it (%v)", path, err)
	}
	return nil
}

// loopForget frees a loop device whose export has died, and leaves any other device unchanged. If the device is open, it is freed on its
// last close. The tag cannot be checked, because the kernel would have to query the dead export to return the device's status.
func loopForget(path string) error {
	if _, err := loopGet(path); !errors.Is(err, unix.ENOTCONN) && !errors.Is(err, unix.ECONNABORTED) {
		return nil
	}
	return loopClear(path)
}

// loopClear requests that the device be freed. If it is open elsewhere, the kernel frees it on the last close.
func loopClear(path string) error {
	if err := SetReadOnly(path, false); err != nil { // the next user of this device number must not inherit the flag
		return err
	}
	device, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer device.Close()
	_, err = unix.IoctlRetInt(int(device.Fd()), unix.LOOP_CLR_FD)
	return ignore(ignore(err, unix.ENXIO), unix.EBUSY)
}

// loopRefresh sets the device to the size of its backing file.
func loopRefresh(path string) error {
	device, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	defer device.Close()
	if _, err := unix.IoctlRetInt(int(device.Fd()), unix.LOOP_SET_CAPACITY); err != nil {
		return fmt.Errorf("grow %s: %w", path, err)
	}
	return nil
}

// DeviceSize returns a block device's size in bytes. It reads sysfs, which counts sectors of 512 bytes.
func DeviceSize(path string) (int64, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return 0, fmt.Errorf("size of %s: %w", path, err)
	}
	data, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/size", unix.Major(st.Rdev), unix.Minor(st.Rdev)))
	if err != nil {
		return 0, fmt.Errorf("size of %s: %w", path, err)
	}
	sectors, err := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("size of %s: %w", path, err)
	}
	return sectors * 512, nil
}

// ignore returns nil if err is errno, and err otherwise.
func ignore(err error, errno unix.Errno) error {
	if errors.Is(err, errno) {
		return nil
	}
	return err
}

package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// detachLoops detaches this node's loop devices whose backing file is below one of the prefixes, and reports whether all of them are gone.
// Loop devices are global to the host, and other nodes may use the same paths. A device therefore belongs to this node only if its backing
// file has the same inode as this node's file at that path.
func detachLoops(prefixes ...string) bool {
	clean := true
	eachLoop(func(fd int, _, path string, info *unix.LoopInfo64) {
		if mine(path, info, prefixes) {
			clean = detach(fd) && clean
		}
	})
	return clean
}

// ownLoops returns this node's loop devices with their sequence numbers. Device names are reused, but sequence numbers are not (kernel:
// Documentation/ABI/stable/sysfs-block, diskseq).
func ownLoops(prefixes ...string) map[string]string {
	own := map[string]string{}
	eachLoop(func(fd int, device, path string, info *unix.LoopInfo64) {
		if mine(path, info, prefixes) {
			own[device] = sequence(device)
		}
	})
	return own
}

// keepRecord writes the node's loop devices to file whenever they change, until ctx is done. DetachRecorded uses the file if this process
// is killed.
func keepRecord(ctx context.Context, file string, prefixes ...string) error {
	var last map[string]string
	for wait(ctx, 500*time.Millisecond) {
		own := ownLoops(prefixes...)
		if maps.Equal(own, last) {
			continue
		}
		data, err := json.Marshal(own)
		if err != nil {
			return fmt.Errorf("encode loop devices: %w", err)
		}
		if err := os.WriteFile(file, data, 0o644); err != nil {
			return fmt.Errorf("record loop devices: %w", err)
		}
		last = own
	}
	return nil
}

// RecordFile returns the file in which the node with state directory dir records its loop devices.
func RecordFile(dir string) string { return filepath.Join(dir, "loops.json") }

// DetachRecorded detaches the loop devices that a killed node left behind. It identifies them by sequence number, because a loop device on
// a dead FUSE mount no longer reports its status.
func DetachRecorded(file string) error {
	data, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read loop devices of a node: %w", err)
	}
	var recorded map[string]string
	if err := json.Unmarshal(data, &recorded); err != nil {
		return fmt.Errorf("read loop devices %s: %w", file, err)
	}
	// Two passes, because kubelet keeps a raw block device open through a second loop device on top of it.
	for range 2 {
		for device, number := range recorded {
			if number == "" || sequence(device) != number {
				continue
			}
			if fd, err := unix.Open(device, unix.O_RDWR|unix.O_CLOEXEC, 0); err == nil {
				detach(fd)
				unix.Close(fd)
			}
		}
	}
	return nil
}

func sequence(device string) string {
	data, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(device), "diskseq"))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(data))
}

// mine reports whether the device's backing file is below one of the prefixes in this node.
func mine(path string, info *unix.LoopInfo64, prefixes []string) bool {
	var stat unix.Stat_t
	return hasPrefix(path, prefixes) && unix.Stat(path, &stat) == nil && stat.Dev == info.Device && stat.Ino == info.Inode
}

// eachLoop calls do for every loop device in use. path is the backing file as the kernel reports it.
func eachLoop(do func(fd int, device, path string, info *unix.LoopInfo64)) {
	attributes, err := filepath.Glob("/sys/block/loop*/loop/backing_file")
	if err != nil {
		return
	}
	for _, attribute := range attributes {
		path, err := os.ReadFile(attribute)
		if err != nil {
			continue // detached in the meantime
		}
		device := "/dev/" + filepath.Base(filepath.Dir(filepath.Dir(attribute)))
		fd, err := unix.Open(device, unix.O_RDWR|unix.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		if info, err := unix.IoctlLoopGetStatus64(fd); err == nil {
			do(fd, device, strings.TrimSpace(string(path)), info)
		}
		unix.Close(fd)
	}
}

// detach detaches a device and reports whether it is now free. A device that is still in use is freed on its last close.
func detach(fd int) bool {
	if err := unix.IoctlSetInt(fd, unix.LOOP_CLR_FD, 0); err != nil {
		return false
	}
	_, err := unix.IoctlLoopGetStatus64(fd)
	return err != nil
}

func hasPrefix(path string, prefixes []string) bool {
	for _, prefix := range prefixes {
		if strings.HasPrefix(path, prefix) {
			return true
		}
	}
	return false
}

package disk

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A disk that backs a loop device looks unused: the loop device does not appear as a holder in sysfs, and neither opens the disk
// exclusively nor locks it. Kubelet attaches a loop device to every raw block volume of a pod (kubernetes: pkg/volume/util,
// MapBlockVolume), and such a volume may still be blank.

// readLoops returns the loop devices, keyed by both the "major:minor" and the name of their backing device. The fuse parameter lists the
// FUSE mount points.
func readLoops(root string, fuse []string) map[string][]string {
	loops := map[string][]string{}
	entries, _ := os.ReadDir(filepath.Join(root, "sys/block")) // the scan reports this error
	for _, entry := range entries {
		name := entry.Name()
		if !strings.HasPrefix(name, "loop") {
			continue
		}
		data, err := os.ReadFile(filepath.Join(root, "sys/block", name, "loop/backing_file"))
		backing := strings.TrimSuffix(string(data), "\n")
		// Holdfast's own volumes are files in FUSE. Opening their loop devices would delay a detach, and hang while Ceph is down.
		if err != nil || slices.ContainsFunc(fuse, func(point string) bool { return strings.HasPrefix(backing+"/", point+"/") }) {
			continue
		}
		if below := backingDevice(root, name, backing); below != "" {
			loops[below] = append(loops[below], name)
		}
	}
	return loops
}

// backingDevice returns the number or name of the block device that backs a loop device, or "" for a file. It queries the kernel first,
// because the backing path belongs to another mount namespace if the agent runs in a container.
func backingDevice(root, loop, backing string) string {
	node, response := filepath.Join(root, "dev", loop), make(chan uint64, 1)
	// To answer this query, the kernel reads the backing file's attributes. That hangs if the file is on a dead network file system, but
	// never if it is a device.
	v, requested := startRead(node+" status", scanStaggerDelay, func() {
		file, err := os.OpenFile(node, os.O_RDONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return
		}
		defer file.Close()
		if status, err := unix.IoctlLoopGetStatus64(int(file.Fd())); err == nil {
			response <- status.Rdevice
		}
	})
	if requested && v.waitFor(context.Background(), scanStaggerDelay) && len(response) > 0 {
		if device := <-response; device != 0 {
			return fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device))
		}
		return ""
	}
	if strings.HasPrefix(backing, "/dev/") {
		return kernelName(root, backing)
	}
	return ""
}

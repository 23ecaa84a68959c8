package md

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// isBeingRemoved reports whether a read from sysfs failed because the kernel is removing the array. The kernel does that in the background,
// after `mdadm --stop` has returned. mdadm also creates and removes temporary devices whenever it assembles an array. Until the sysfs files
// are gone, reading them returns EBUSY (drivers/md/md.c, md_attr_show) or ENODEV (fs/kernfs/file.c).
func isBeingRemoved(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) || errors.Is(err, unix.EBUSY)
}

// ensureNode creates the device node of a running array if it is missing. mdadm, udev and the kernel each create or remove the node on
// their own schedule, and a container's /dev may never get it. Errors are ignored, because the program that needs the node will report that
// it is missing.
func (t Tool) ensureNode(a Array) {
	if _, err := os.Lstat(a.Path()); t.Sys != "/sys" || !errors.Is(err, fs.ErrNotExist) {
		return
	}
	r := &attributes{dir: filepath.Join(t.Sys, "block", a.Device)}
	var major, minor uint32
	if _, err := fmt.Sscanf(r.text("dev"), "%d:%d", &major, &minor); err == nil {
		_ = unix.Mknod(a.Path(), unix.S_IFBLK|0o600, int(unix.Mkdev(major, minor)))
	}
}

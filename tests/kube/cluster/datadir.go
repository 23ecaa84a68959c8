package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// dataDir returns the directory that a node sees as /var/lib/holdfast.
func (c *Cluster) dataDir(node string) string {
	return filepath.Join(c.nodeDir(node), "lib", "holdfast")
}

// mountDataDir gives a node's data directory a file system of its own. A monitor reports MON_DISK_LOW if less than 30% of its file system
// is free, so the cluster's health would otherwise depend on the host's disk. The mount is outside of the node's mount namespace, so that
// its content survives KillNode.
func (c *Cluster) mountDataDir(node string) error {
	dir := c.dataDir(node)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create the data directory of %s: %w", node, err)
	}
	mounted, err := mountinfo.Mounted(dir)
	if err == nil && !mounted {
		err = unix.Mount("tmpfs", dir, "tmpfs", 0, "size=20G,mode=755") // only its content takes memory
	}
	if err != nil {
		return fmt.Errorf("mount the data directory of %s: %w", node, err)
	}
	return nil
}

func (c *Cluster) unmountDataDir(node string) error {
	err := unix.Unmount(c.dataDir(node), unix.MNT_DETACH)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.EINVAL) { // EINVAL: not mounted
		return fmt.Errorf("unmount the data directory of %s: %w", node, err)
	}
	return nil
}

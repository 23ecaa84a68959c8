package csiclient

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Sync writes the cached data of a volume that is mounted on this machine to the cluster, so that a snapshot contains it.
func (c *Client) Sync(ctx context.Context, v Volume) error { return c.sync(ctx, v.ID) }

// HoldFilesystem is like Hold, but for a volume that was created to hold a file system.
func (c *Client) HoldFilesystem(ctx context.Context, v Volume) error {
	unlock, err := c.lock(v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	_, err = c.publish(ctx, v, capability(v.Driver, false, "", false))
	return err
}

// UnmountTemporary removes the temporary mounts below a directory, such as those of a process that was killed.
func (c *Client) UnmountTemporary(ctx context.Context, below string) (err error) {
	files, _ := filepath.Glob(filepath.Join(c.dir, "mounts", "*", mountsFile)) // fails only for a bad pattern
	for _, file := range files {
		m := readMounts(filepath.Dir(file))
		v := Volume{ID: m.ID, Name: m.Name, Driver: m.Driver}
		for _, target := range m.Targets {
			if strings.HasPrefix(target, below+"/") {
				err = errors.Join(err, c.Unmount(ctx, v, target))
			}
		}
	}
	return err
}

// NodeID returns the ID under which volumes are published to this machine.
func (c *Client) NodeID(ctx context.Context) (string, error) {
	info, err := c.node(storage.RBD).NodeGetInfo(ctx, &csi.NodeGetInfoRequest{})
	return info.GetNodeId(), wrapRPCError("read the node's id", err)
}

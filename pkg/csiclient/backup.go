package csiclient

import "context"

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

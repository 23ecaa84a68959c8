package csiclient

import (
	"context"
)

// isIntact reports whether the file system has stayed attached since it was mounted.
func (m MountCheck) isIntact() bool { return m.State == MountWorks || m.State == MountUnmounted }

// recordInterruption must precede any change of a volume's mounts. The caller holds the volume's lock.
func (c *Client) recordInterruption(ctx context.Context, v Volume) error {
	if m := c.mounts(v.ID); len(m.Targets) == 0 || m.Block || m.ReadOnly || m.Temporary {
		return nil
	}
	check, err := c.checkMounts(ctx, v)
	if err == nil && check.isIntact() {
		return nil
	}
	return c.recordEviction(check)
}

package csiclient

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/durable"
	"github.com/holdfast-storage/holdfast/pkg/fault"
)

// A mount that ends without Unmount, as in a power cut, can lose the times of files whose data is already in the cluster.

// interruptionFile is beside the mount record, because it must outlast an unmount.
func (c *Client) interruptionFile(id string) string { return c.recordDir(id) + ".interrupted" }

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
	if err := c.recordEviction(check); err != nil {
		return err
	}
	if err := durable.WriteFile(c.interruptionFile(v.ID), []byte(rand.Text()), 0o600); err != nil {
		return fmt.Errorf("record that the mount of volume %s was interrupted: %w", v.Name, err)
	}
	return nil
}

// LastInterruption returns a text that changes whenever a mount of the volume on this machine has ended without Unmount, and the places
// where the volume is mounted. It fails unless all of its mounts work.
func (c *Client) LastInterruption(ctx context.Context, v Volume) (id string, mounts []string, err error) {
	unlock, err := c.KeepMounts(ctx, v.ID)
	if err != nil {
		return "", nil, err
	}
	defer unlock()
	check, err := c.checkMounts(ctx, v)
	if err != nil {
		return "", nil, err
	}
	if check.State != MountWorks {
		return "", nil, fault.New(fault.Precondition, "the mount of volume %s does not work: %s", v.Name, check.Reason)
	}
	data, err := os.ReadFile(c.interruptionFile(v.ID))
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, target := range check.Volume.Mounts {
		mounts = append(mounts, mountPoint(target))
	}
	return string(data), mounts, err
}

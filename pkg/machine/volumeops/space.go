package volumeops

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
)

// SpaceWarning describes a volume that does not fit into the cluster's free space.
func SpaceWarning(free storage.Bytes) string {
	return fmt.Sprintf("the cluster has only %s free, so it can fill up before this volume does. "+
		"All writes then stop: add a disk in time", free)
}

// statisticsDelay is how long Ceph may report no free space after a start.
const statisticsDelay = 15 * time.Second

// SpaceWarnings warns if the cluster cannot fill a new volume. It does not delay a small volume until Ceph has its statistics; a full pool
// refuses that volume anyway.
func SpaceWarnings(ctx context.Context, c *csiclient.Client, r csiclient.Request) []string {
	ctx, cancel := context.WithTimeout(ctx, statisticsDelay)
	defer cancel()
	var free storage.Bytes
	err := wait.Until(ctx, time.Second/2, func() (_ bool, err error) {
		free, err = c.Available(ctx, csiclient.Volume{Driver: r.Driver, Context: r.Parameters})
		return free > 0 || r.Bytes <= storage.GiB, err
	})
	switch {
	case err != nil && ctx.Err() != nil:
		return []string{"Ceph reports no free space, so the cluster may be unable to fill this volume: see `holdfast status`"}
	case err != nil:
		return []string{fmt.Sprintf("it is unknown whether the cluster has enough free space to fill this volume: %v", err)}
	case free > 0 && free < r.Bytes:
		return []string{SpaceWarning(free)}
	}
	return nil
}

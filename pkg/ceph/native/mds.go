package native

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/poll"
)

const mdsPollInterval = 250 * time.Millisecond

// awaitMDS keeps a command for an offline file system away from the manager. The manager's volumes module runs one command at a time, and
// waits minutes for such a file system, so the volumes of all other file systems could not be created or deleted meanwhile. The wait
// covers a failover.
func (c *cluster) awaitMDS(ctx context.Context, filesystem string) error {
	deadline := time.Now().Add(c.dialer.timeouts.Mon)
	return poll.Until(ctx, mdsPollInterval, func() (bool, error) {
		switch all, err := cephadmin.FSDump(ctx, c); {
		case errors.Is(err, fault.Denied): // the user's caps for the manager may still suffice
			return true, nil
		case err != nil || !isOffline(all, filesystem):
			return true, err
		case time.Now().After(deadline):
			return true, fault.New(fault.Unavailable, "file system %s has no active metadata server: `ceph health detail` shows why", filesystem)
		}
		return false, nil
	})
}

// isOffline is false for an unknown name, which the manager reports as missing without a wait.
func isOffline(all []cephadmin.Filesystem, name string) bool {
	return slices.ContainsFunc(all, func(f cephadmin.Filesystem) bool { return f.MDSMap.Name == name && !f.IsOnline() })
}

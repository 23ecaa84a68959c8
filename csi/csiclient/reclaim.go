package csiclient

import (
	"context"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Reclaim frees the volume's unused space: by a trim if it is mounted here, or by sparsifying the image if no node uses it.
func (c *Client) Reclaim(ctx context.Context, v Volume) (volumeapi.Reclaimed, error) {
	if len(v.Mounts) == 0 {
		return c.Admin().Sparsify(ctx, v.ID)
	}
	if len(v.Nodes) == 0 {
		return volumeapi.Reclaimed{}, fault.New(fault.Precondition, "volume %s is mounted at %v, but is not published to any node: unmount it",
			v.Name, v.Mounts)
	}
	return c.Admin().Trim(ctx, v.ID)
}

package csiclient

import (
	"context"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// spaceOf returns nil for the statistics of a raw block device, which have only a total.
func spaceOf(stats *csi.NodeGetVolumeStatsResponse) *storage.Space {
	var s storage.Space
	for _, usage := range stats.GetUsage() {
		switch {
		case usage.GetUsed()+usage.GetAvailable() == 0:
		case usage.GetUnit() == csi.VolumeUsage_BYTES:
			s.Total, s.Free = storage.Bytes(usage.GetTotal()), storage.Bytes(usage.GetAvailable())
		case usage.GetUnit() == csi.VolumeUsage_INODES:
			s.Inodes, s.FreeInodes = usage.GetTotal(), usage.GetAvailable()
		}
	}
	if s.Total == 0 {
		return nil
	}
	return &s
}

// Available returns how much more data the pool of a volume can store.
func (c *Client) Available(ctx context.Context, v Volume) (storage.Bytes, error) {
	response, err := c.controller(v.Driver).GetCapacity(ctx, &csi.GetCapacityRequest{Parameters: v.Context})
	if err != nil {
		return 0, wrapRPCError("read the cluster's free space", err)
	}
	return storage.Bytes(response.GetAvailableCapacity()), nil
}

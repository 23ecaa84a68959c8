package csiclient

import (
	"context"
	"fmt"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Space describes the file system of a volume that is mounted for writing.
type Space struct {
	Total storage.Bytes `json:"total_bytes"`
	Free  storage.Bytes `json:"free_bytes"` // available to users other than root
	// Inodes is 0 if the file system has no limit.
	Inodes     int64 `json:"inodes,omitempty"`
	FreeInodes int64 `json:"free_inodes,omitempty"`
}

// A file system is nearly full if less than a tenth is free. It is full if less than a hundredth is free, up to fullBelow: writes fail
// slightly before the free space reaches zero.
const fullBelow = 64 * storage.MiB

// spaceOf returns nil for the statistics of a raw block device, which have only a total. CephFS has no limit of inodes, although it
// reports that none is free.
func spaceOf(driver storage.Driver, stats *csi.NodeGetVolumeStatsResponse) *Space {
	var s Space
	for _, usage := range stats.GetUsage() {
		switch {
		case usage.GetUsed()+usage.GetAvailable() == 0:
		case usage.GetUnit() == csi.VolumeUsage_BYTES:
			s.Total, s.Free = storage.Bytes(usage.GetTotal()), storage.Bytes(usage.GetAvailable())
		case usage.GetUnit() == csi.VolumeUsage_INODES && driver != storage.CephFS:
			s.Inodes, s.FreeInodes = usage.GetTotal(), usage.GetAvailable()
		}
	}
	if s.Total == 0 {
		return nil
	}
	return &s
}

func (s Space) lacksInodes() bool { return s.FreeInodes < s.Inodes/10 }

// IsNearFull reports whether the file system is running out of space or inodes. It is also true for a full one.
func (s Space) IsNearFull() bool { return s.Free < s.Total/10 || s.lacksInodes() }

// IsFull reports whether writes fail or are about to.
func (s Space) IsFull() bool {
	return s.Free < min(s.Total/100, fullBelow) || s.Inodes > 0 && s.FreeInodes == 0
}

// String describes the free space, and the free inodes if they are short.
func (s Space) String() string {
	text := fmt.Sprintf("%s of %s free", s.Free, s.Total)
	if s.lacksInodes() {
		text += fmt.Sprintf(", %d of %d inodes free", s.FreeInodes, s.Inodes)
	}
	return text
}

// Available returns how much more data the pool of a volume can store.
func (c *Client) Available(ctx context.Context, v Volume) (storage.Bytes, error) {
	response, err := c.controller(v.Driver).GetCapacity(ctx, &csi.GetCapacityRequest{Parameters: v.Context})
	if err != nil {
		return 0, wrapRPCError("read the cluster's free space", err)
	}
	return storage.Bytes(response.GetAvailableCapacity()), nil
}

package rescue

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// ClaimLabel returns the label of the OSD or DB on a claim's device, or nil if it has none.
func ClaimLabel(device string) (*storage.OSD, error) {
	d, err := disk.Inspect(device, "")
	if err != nil || len(d.Contents) == 0 {
		return nil, err
	}
	return d.Contents[0].OSD, nil
}

// OnClaim finds the OSD on a claim, and unlocks it if the key is there. It finds nothing for an OSD without a UUID. The caller must close
// the OSD at the end.
func OnClaim(a osd.Attached) func(context.Context) ([]OSD, error) {
	return func(ctx context.Context) ([]OSD, error) {
		if a.UUID == "" {
			return nil, nil
		}
		device, err := a.Unlock(ctx)
		if err != nil && !errors.Is(err, fault.Precondition) { // an OSD without a device is skipped
			return nil, err
		}
		return []OSD{{Disk: a.UUID, Device: device, DB: a.DB}}, nil
	}
}

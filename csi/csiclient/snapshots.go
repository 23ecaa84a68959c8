package csiclient

import (
	"context"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"

	"github.com/holdfast-storage/holdfast/csi/request/parameter"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Snapshot is a snapshot as the drivers list it.
type Snapshot struct {
	ID      string         `json:"id"`
	Driver  storage.Driver `json:"driver"`
	Volume  string         `json:"volume"` // ID of the source volume, which may have been deleted
	Bytes   storage.Bytes  `json:"bytes"`
	Created time.Time      `json:"created"`
}

func snapshotOf(driver storage.Driver, s *csi.Snapshot) Snapshot {
	return Snapshot{
		ID: s.GetSnapshotId(), Driver: driver, Volume: s.GetSourceVolumeId(),
		Bytes: storage.Bytes(s.GetSizeBytes()), Created: s.GetCreationTime().AsTime(),
	}
}

// Snapshot takes a user's snapshot of a volume, or returns the existing snapshot with that name.
func (c *Client) Snapshot(ctx context.Context, v Volume, name string) (Snapshot, error) {
	return c.SnapshotWith(ctx, v, name, map[string]string{metadataPrefix + parameter.LeaveReserve: "true"})
}

// SnapshotWith is Snapshot with parameters. It may use the snapshots that are reserved for backups and mirrors.
func (c *Client) SnapshotWith(ctx context.Context, v Volume, name string, parameters map[string]string) (Snapshot, error) {
	if err := c.sync(ctx, v.ID); err != nil {
		return Snapshot{}, err
	}
	response, err := c.controller(v.Driver).CreateSnapshot(ctx, &csi.CreateSnapshotRequest{
		Name: name, SourceVolumeId: v.ID, Parameters: parameters, Secrets: c.secrets["CreateSnapshotSecret"],
	})
	if err != nil {
		return Snapshot{}, wrapRPCError("take snapshot "+name, err)
	}
	return snapshotOf(v.Driver, response.GetSnapshot()), nil
}

// Snapshots lists the snapshots of both drivers. If volume is not empty, it lists only that volume's snapshots.
func (c *Client) Snapshots(ctx context.Context, volume string) ([]Snapshot, error) {
	list := []Snapshot{}
	for _, driver := range Drivers {
		token := ""
		for {
			response, err := c.controller(driver).ListSnapshots(ctx, &csi.ListSnapshotsRequest{
				MaxEntries: pageSize, StartingToken: token, SourceVolumeId: volume, Secrets: c.secrets["ListSnapshotsSecret"],
			})
			if err != nil {
				return nil, wrapRPCError("list snapshots", err)
			}
			for _, e := range response.GetEntries() {
				list = append(list, snapshotOf(driver, e.GetSnapshot()))
			}
			if token = response.GetNextToken(); token == "" {
				break
			}
		}
	}
	return list, nil
}

// FindSnapshot returns the snapshot with the id.
func (c *Client) FindSnapshot(ctx context.Context, id string) (Snapshot, error) {
	for _, driver := range Drivers {
		response, err := c.controller(driver).ListSnapshots(ctx, &csi.ListSnapshotsRequest{
			SnapshotId: id, Secrets: c.secrets["ListSnapshotsSecret"],
		})
		if err != nil {
			return Snapshot{}, wrapRPCError("find snapshot "+id, err)
		}
		for _, e := range response.GetEntries() {
			return snapshotOf(driver, e.GetSnapshot()), nil
		}
	}
	return Snapshot{}, fault.New(fault.NotFound, "there is no snapshot %q: `holdfast volume snapshot list` shows all snapshots", id)
}

// DeleteSnapshot removes a snapshot. Volumes that were created from it remain.
func (c *Client) DeleteSnapshot(ctx context.Context, s Snapshot) error {
	_, err := c.controller(s.Driver).DeleteSnapshot(ctx, &csi.DeleteSnapshotRequest{
		SnapshotId: s.ID, Secrets: c.secrets["DeleteSnapshotSecret"],
	})
	return wrapRPCError("delete snapshot "+s.ID, err)
}

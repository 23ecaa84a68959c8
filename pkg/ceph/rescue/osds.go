package rescue

import (
	"context"
	"fmt"
	"log/slog"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// OSD is a disk of this node with an OSD of the cluster.
type OSD struct {
	Disk string // identifies the disk in messages
	// Device is the device that holds the OSD's data. It is "" if the OSD is encrypted and has not been opened since the node started.
	Device string
	// DB is the device with the OSD's DB. It is "" if the DB is not separate, or is missing.
	DB string
	// UUID is set for an encrypted OSD on a disk. Locked is that disk's device, unless it is open.
	UUID, Locked string
}

// OSDs finds the disks with OSDs of a cluster.
func OSDs(scanner *disk.Scanner, fsid string) func(context.Context) ([]OSD, error) {
	return func(ctx context.Context) (list []OSD, err error) {
		inventory, err := scanner.Scan(ctx)
		if err != nil {
			return nil, fmt.Errorf("search for OSDs: %w", err)
		}
		for _, d := range inventory.Disks {
			label := disk.OSDLabel(d)
			if label == nil || label.FSID != fsid || label.OnClaim { // a claim gets a pod of its own
				continue
			}
			one := OSD{Disk: string(d.ID), Device: scanner.Path(d), DB: scanner.DBPath(inventory.Disks, label.UUID)}
			if label.Encrypted {
				one.UUID, one.Device = label.UUID, osd.DecryptedDevice(label.UUID)
				if _, err := os.Stat(one.Device); err != nil {
					one.Device, one.Locked = "", scanner.Path(d)
				}
			}
			list = append(list, one)
		}
		return list, nil
	}
}

// unlock opens the encrypted OSDs whose keys it gets, by UUID. An OSD that does not open stays in the report as closed, so that one damaged
// disk does not hide the node's others.
func (n *Node) unlock(ctx context.Context, keys map[string][]byte) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	list, err := n.OSDs(ctx)
	for _, o := range list {
		if key := keys[o.UUID]; o.Locked != "" && len(key) > 0 {
			if err := osd.OpenEncryption(ctx, n.Runner, o.Locked, o.UUID, storage.NewSecret(string(key))); err != nil {
				slog.WarnContext(ctx, "cannot unlock an OSD", "disk", o.Disk, "error", err)
			}
		}
	}
	return err
}

package uitasks

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backups/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/disks/usbdisk"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/peer"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/overview"
	"github.com/holdfast-storage/holdfast/pkg/internal/webui/uibackend"
)

func (m Machine) listUSBDisks(ctx context.Context) (d overview.Details, _ error) {
	disks, err := m.Backups.USBDisks(ctx)
	if err != nil || len(disks) == 0 {
		return d, err
	}
	targets, err := backupapi.Targets.Call(ctx, m.supervisor(), peer.None{})
	var unmounted []string
	for _, t := range targets {
		if filepath.IsAbs(t.Location) && usbdisk.UUIDOf(t.Location) == "" {
			if _, absent := os.Stat(filepath.Join(t.Location, "config")); absent != nil {
				unmounted = append(unmounted, t.Name)
			}
		}
	}
	for _, disk := range disks {
		shown := overview.USBDisk{Node: m.Name, Title: disk.Title(), Size: disk.Size, InUse: disk.InUse}
		if disk.HasIdentity() {
			shown.ID = disk.ID
		}
		for _, f := range disk.Filesystems {
			shown.Unmounted = unmounted
			shown.Filesystems = append(shown.Filesystems, overview.USBFilesystem{UUID: f.UUID, Kind: f.Kind, Label: f.Label, Size: f.Size})
			for _, t := range targets {
				if usbdisk.UUIDOf(t.Location) == f.UUID {
					shown.Targets = append(shown.Targets, t.Name)
				}
			}
		}
		d.USBDisks = append(d.USBDisks, shown)
	}
	return d, err
}

// checkFormat refuses the disk of a target, which the agent takes for unused while it is not mounted. The agent then creates the plan.
func (m Machine) checkFormat(ctx context.Context, a action) (task, error) {
	d, err := m.listUSBDisks(ctx)
	for _, disk := range d.USBDisks {
		if slices.Contains(a.Disks, disk.ID) && len(disk.Targets) > 0 {
			return task{}, fault.New(fault.Precondition, "the disk has the backups of target %s: remove that target first", disk.Targets[0])
		}
	}
	return task{}, cmp.Or(err, uibackend.ErrNoTask)
}

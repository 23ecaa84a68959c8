package tasks

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/disk/usb"
	"github.com/holdfast-storage/holdfast/pkg/web/backend"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func (m Machine) listUSBDisks(ctx context.Context) (d model.Details, _ error) {
	disks, err := m.Backups.USBDisks(ctx)
	if err != nil || len(disks) == 0 {
		return d, err
	}
	targets, err := backupapi.Targets.Call(ctx, m.supervisor(), jsonrpc.None{})
	var unmounted []string
	for _, t := range targets {
		if filepath.IsAbs(t.Location) && usb.UUIDOf(t.Location) == "" {
			if _, absent := os.Stat(filepath.Join(t.Location, "config")); absent != nil {
				unmounted = append(unmounted, t.Name)
			}
		}
	}
	for _, disk := range disks {
		shown := model.USBDisk{Node: m.Name, Title: disk.Title(), Size: disk.Size, InUse: disk.InUse}
		if disk.HasIdentity() {
			shown.ID = disk.ID
		}
		for _, f := range disk.Filesystems {
			shown.Unmounted = unmounted
			shown.Filesystems = append(shown.Filesystems, model.USBFilesystem{UUID: f.UUID, Kind: f.Kind, Label: f.Label, Size: f.Size})
			for _, t := range targets {
				if usb.UUIDOf(t.Location) == f.UUID {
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
	return task{}, cmp.Or(err, backend.ErrNoTask)
}

package stacksteps

import (
	"context"
	"encoding/json"
	"errors"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Sector returns the largest logical sector size allowed for a replacement disk. A single disk with larger sectors raises the sector size
// of the whole volume, and the kernel then refuses to mount a file system made for smaller ones. It returns fault.Precondition if the
// volume is not active.
func (m *Machine) Sector(s stack.Stack) (storage.Bytes, error) {
	most, err := sectorOf(s.Volume, lvm.Path(s.Volume.Group, s.Volume.Name))
	for _, a := range s.Arrays {
		if fixed := m.maxSectorSize(a); fixed > 0 {
			most = min(most, fixed)
		}
	}
	return most, err
}

// maxSectorSize returns the largest sector size of a member that can join the running array; 0 for no limit.
func (m *Machine) maxSectorSize(want stack.Array) storage.Bytes {
	a, err := m.MD.Find(want.UUID)
	if err != nil || want.Level != layout.RAID1 && want.Level != layout.Single {
		return 0
	}
	return m.MD.FixedSector(a)
}

func sectorOf(v stack.Volume, device string) (storage.Bytes, error) {
	if v.OSD != nil {
		return filesystem.Sector, nil // BlueStore's blocks have this size
	}
	info, err := filesystem.Probe(device)
	switch {
	case errors.Is(err, os.ErrNotExist) && v.FileSystem != "":
		return 0, fault.New(fault.Precondition,
			"volume %s is not active, so the sector size of its %s is unknown: start it with `holdfast plan activate` first", device, v.FileSystem)
	case errors.Is(err, os.ErrNotExist):
		return filesystem.Sector, nil
	case err != nil:
		return 0, err
	case info.Type == "" || info.Sector == 0:
		return filesystem.Sector, nil // no known dependency on the sector size
	}
	return info.Sector, nil
}

// Fits returns fault.Precondition if a plan's new disks have sectors that are too large for the volume's contents, or for the arrays that
// they would join.
func (m *Machine) Fits(ctx context.Context, p plan.Plan) error {
	s, err := stack.Parse(p.State)
	if err != nil {
		return err
	}
	large := map[plan.DiskID]storage.Bytes{}
	for _, id := range p.Of(plan.Take) {
		d, err := m.Devices.Find(ctx, id)
		if err != nil && !errors.Is(err, fault.NotFound) { // a missing disk is reported by the step that needs it
			return err
		}
		if d.Sector > 512 {
			large[id] = d.Sector
		}
	}
	if len(large) == 0 {
		return nil // 512-byte sectors work with every file system
	}
	device := lvm.Path(s.Volume.Group, s.Volume.Name)
	most, err := sectorOf(s.Volume, device)
	if err != nil {
		return err
	}
	for id, sector := range large {
		if sector > most {
			return fault.New(fault.Precondition,
				"disk %s has %d-byte sectors, but the file system on %s supports sectors of at most %d bytes and could not be mounted after the next "+
					"boot. Use a disk with %d-byte sectors, or create a new stack on this disk and copy the data there", id, sector, device,
				most, most)
		}
	}
	return m.checkJoinable(p, large)
}

// checkJoinable rejects disks that the kernel would not add to a running mirror.
func (m *Machine) checkJoinable(p plan.Plan, large map[plan.DiskID]storage.Bytes) error {
	for _, step := range p.Steps {
		var a stack.ArrayArgs
		if step.Kind != stack.KindRecover && step.Kind != stack.KindReplace && step.Kind != stack.KindReshape {
			continue
		}
		if err := json.Unmarshal(step.Args, &a); err != nil {
			return fault.New(fault.Invalid, "decode arguments of step %s: %w", step.Kind, err)
		}
		fixed := m.maxSectorSize(a.After)
		for _, member := range a.Joins() {
			if sector := large[member.Disk]; fixed > 0 && sector > fixed {
				return fault.New(fault.Precondition, "disk %s has sectors of %d bytes, but this kernel can only add disks with sectors of at most %d "+
					"bytes to the running mirror %s. Use such a disk, or create a new stack with this one and copy the data there",
					member.Disk, sector, fixed, a.After.Name)
			}
		}
	}
	return nil
}

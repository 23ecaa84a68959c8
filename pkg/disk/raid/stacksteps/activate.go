package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Activate starts the existing parts of a stack after a boot: the arrays, even during a reshape, then the volume, then the mount. It
// creates nothing. It is not an error if the stack's first plan has not created the volume yet.
func (m *Machine) Activate(ctx context.Context, s stack.Stack) error {
	m = m.Of(s)
	if err := m.startArrays(ctx, s); err != nil {
		return err
	}
	volumes, err := m.volumes()
	if err != nil {
		return err
	}
	list, err := volumes.LVs(ctx, s.Volume.Group)
	if err != nil || len(list) == 0 {
		return err
	}
	if err := m.deactivateForeign(ctx, s.Volume); err != nil {
		return err
	}
	if err := volumes.Activate(ctx, s.Volume.Group); err != nil {
		return err
	}
	if err := m.checkAfterWriteHole(ctx, s); err != nil {
		return err
	}
	if err := m.mount(s.Volume); err != nil {
		return err
	}
	for _, a := range s.Arrays {
		if err := m.saveEventCount(a.UUID); err != nil {
			return err
		}
	}
	return nil
}

// startArrays continues after a failure, because even a failed assembly removes a parity log that would crash the kernel at the next boot.
func (m *Machine) startArrays(ctx context.Context, s stack.Stack) (failed error) {
	for _, a := range s.Arrays {
		err := m.stopUnfinished(ctx, a, s.Disks)
		if err == nil {
			err = m.stopStale(ctx, a, s.Volume.Group)
		}
		if err == nil {
			err = m.start(ctx, a, s.Disks)
		}
		failed = errors.Join(failed, err)
	}
	if errors.Is(failed, md.ErrDirtyDegraded) {
		return fmt.Errorf("%w: run `holdfast plan activate %s`, which explains the risk and requires a confirmation",
			failed, shell.Quote(s.Name))
	}
	return failed
}

// saveEventCount saves an array's event count, if the array is running.
func (m *Machine) saveEventCount(uuid string) error {
	a, err := m.MD.Find(uuid)
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	return m.Remember(a)
}

// start assembles an array from all partitions whose superblocks name that array. The array may still have members that the plan removes,
// and may lack members that the plan adds.
func (m *Machine) start(ctx context.Context, want stack.Array, disks []stack.Disk) error {
	a, err := m.MD.Find(want.UUID)
	if errors.Is(err, fault.NotFound) {
		var devices []string
		err = m.withNodes(ctx, want.Members, func() (err error) {
			if devices, err = m.memberPartitions(ctx, want.UUID, disks); err != nil || len(devices) == 0 {
				return err
			}
			return m.assemble(ctx, want, devices)
		})
		if err != nil || len(devices) == 0 {
			return err
		}
		a, err = m.MD.Find(want.UUID)
	}
	if err != nil {
		return err
	}
	if err := m.MD.ResumeWrites(a); err != nil {
		return err
	}
	// Apply the current speed limit before a reshape resumes. This also replaces any limit that an earlier run set for a pause that has
	// since ended.
	if err := m.throttle(a); err != nil {
		return err
	}
	// An array that was interrupted in a reshape stays read-only until the first write, and would not resume.
	if slices.Contains([]string{"read-auto", "readonly"}, a.State) {
		return m.MD.Writable(ctx, a)
	}
	return nil
}

// memberPartitions lists the partitions on the disks whose superblock names an array.
func (m *Machine) memberPartitions(ctx context.Context, uuid string, disks []stack.Disk) ([]string, error) {
	var list []string
	for _, d := range disks {
		_, t, err := m.table(ctx, d.ID)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			// An unreadable member counts as missing.
			if found, err := m.MD.MemberOf(p.Device); err == nil && found == uuid {
				list = append(list, p.Device)
			}
		}
	}
	return list, nil
}

func (m *Machine) mount(v stack.Volume) error {
	if v.MountPoint == "" {
		return nil
	}
	device := lvm.Path(v.Group, v.Name)
	exists, err := filesystem.MountedFrom(device, v.MountPoint)
	if err != nil || exists {
		return err
	}
	info, err := filesystem.Probe(device)
	if err != nil || info.Type != v.FileSystem {
		return err
	}
	return filesystem.Mount(v.FileSystem, device, v.MountPoint)
}

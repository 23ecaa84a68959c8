// Package stacksteps executes the plans of package stack: partitions with sfdisk, arrays with md, volumes with lvm, and file systems with
// filesystem. Each kind of step is a small type with Check, Do and Verify.
//
// Invariant: a disk is looked up by its ID in every call, never by a remembered device name, and unknown data is never overwritten.
//
// It must not import the packages that plan a layout, or decide anything that is not in a step.
package stacksteps

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk/filesystem"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/partition/sfdisk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Device is a disk's current path and size.
type Device struct {
	Path   string
	Size   storage.Bytes
	Sector storage.Bytes // the logical sector size; 0 if unknown
}

// Devices finds disks by ID. Find returns fault.NotFound for a missing disk, and fault.Precondition if two devices have the same ID.
type Devices interface {
	Find(ctx context.Context, id plan.DiskID) (Device, error)
}

// Machine is the machine that has the disks.
type Machine struct {
	Devices Devices
	MD      md.Tool
	LVM     lvm.Tool
	GPT     sfdisk.Tool
	FS      filesystem.Tool
	// Limit returns md's current speed limit in bytes per second; 0 for unlimited. It is called repeatedly.
	Limit func() storage.Bytes
	// Arrays lists the UUIDs of the current stack's arrays; nil means all arrays. LVM does not see any other arrays, such as those of
	// another stack with the same name.
	Arrays []string
	// Events is the directory that stores each array's event count. It is outside all stacks. If it is empty, no counts are stored.
	Events string
	// AcceptWriteHole lets arrays start despite md.ErrDirtyDegraded. Only the user may decide that.
	AcceptWriteHole bool
	// Interval is the polling interval while md is working.
	Interval time.Duration
}

// New returns a Machine that uses the installed tools.
func New(devices Devices, run command.Runner, limit func() storage.Bytes) *Machine {
	_, err := os.Stat("/run/udev/control")
	return &Machine{
		Devices: devices, Limit: limit, Interval: 500 * time.Millisecond,
		MD: md.Tool{Run: run, Sys: "/sys"}, LVM: lvm.Tool{Run: run, NoUdev: errors.Is(err, os.ErrNotExist)}, GPT: sfdisk.Tool{Run: run},
		FS: filesystem.Tool{Run: run},
	}
}

// Registry returns the implementations of package stack's step kinds.
func (m *Machine) Registry() executor.Registry {
	return executor.Registry{
		stack.KindLabel:         bind(func(a stack.DiskArgs, _ report) executor.Step { return &label{m, a.Disk} }),
		stack.KindDiskGrow:      bind(func(a stack.DiskArgs, _ report) executor.Step { return &diskGrow{m, a.Disk} }),
		stack.KindRelease:       bind(func(a stack.DiskArgs, _ report) executor.Step { return &release{m, a.Disk} }),
		stack.KindPartition:     bind(func(a stack.PartitionArgs, _ report) executor.Step { return &partition{m, a} }),
		stack.KindPartitionGrow: bind(func(a stack.PartitionArgs, _ report) executor.Step { return &partitionGrow{partition{m, a}} }),
		stack.KindCreate:        bind(func(a stack.ArrayArgs, r report) executor.Step { return &create{array{m, a, r}} }),
		stack.KindRecover:       bind(func(a stack.ArrayArgs, r report) executor.Step { return &reshape{array{m, a, r}} }),
		stack.KindReshape:       bind(func(a stack.ArrayArgs, r report) executor.Step { return &reshape{array{m, a, r}} }),
		stack.KindReplace:       bind(func(a stack.ArrayArgs, r report) executor.Step { return &replace{array{m, a, r}} }),
		stack.KindDrop:          bind(func(a stack.ArrayArgs, r report) executor.Step { return &drop{array{m, a, r}} }),
		stack.KindWiden:         bind(func(a stack.ArrayArgs, r report) executor.Step { return &widen{array{m, a, r}} }),
		stack.KindProtect:       bind(func(a stack.ArrayArgs, r report) executor.Step { return &addBitmap{array{m, a, r}} }),
		stack.KindPVCreate:      bind(func(a stack.PVArgs, _ report) executor.Step { return &pvCreate{pv{m, a}} }),
		stack.KindPVGrow:        bind(func(a stack.PVArgs, _ report) executor.Step { return &pvGrow{pv{m, a}} }),
		stack.KindVolumeCreate:  bind(func(a stack.VolumeArgs, _ report) executor.Step { return &volumeCreate{volume{m, a}} }),
		stack.KindVolumeGrow:    bind(func(a stack.VolumeArgs, _ report) executor.Step { return &volumeGrow{volume{m, a}} }),
		stack.KindMakeFS:        bind(func(a stack.VolumeArgs, _ report) executor.Step { return &makeFS{volume{m, a}} }),
		stack.KindMount:         bind(func(a stack.VolumeArgs, _ report) executor.Step { return &mount{volume{m, a}} }),
		stack.KindGrowFS:        bind(func(a stack.VolumeArgs, _ report) executor.Step { return &growFS{volume{m, a}} }),
	}
}

type report = func(executor.Progress)

// bind decodes a step's arguments and creates its implementation.
func bind[A any](build func(A, report) executor.Step) executor.Make {
	return func(s plan.Step, r func(executor.Progress)) (executor.Step, error) {
		var args A
		if err := json.Unmarshal(s.Args, &args); err != nil {
			return nil, fault.New(fault.Invalid, "decode arguments of step %s: %w", s.Kind, err)
		}
		return build(args, r), nil
	}
}

// table finds a disk and reads its partition table.
func (m *Machine) table(ctx context.Context, id plan.DiskID) (Device, sfdisk.Table, error) {
	d, err := m.Devices.Find(ctx, id)
	if err != nil {
		return d, sfdisk.Table{}, err
	}
	t, err := m.GPT.Read(ctx, d.Path)
	return d, t, err
}

// member finds a partition's device by looking up the partition's UUID in its disk's partition table.
func (m *Machine) member(ctx context.Context, p stack.Partition) (string, error) {
	d, t, err := m.table(ctx, p.Disk)
	if err != nil {
		return "", err
	}
	found, ok := t.Partition(p.UUID)
	if !ok {
		return "", fault.New(fault.NotFound, "disk %s has no partition %s", p.Disk, p.UUID)
	}
	// A reattached disk gets its partition nodes only after its table was read again.
	if err := m.statNode(ctx, d.Path, found.Device); err != nil {
		return "", fault.New(fault.NotFound, "partition %s of disk %s: %w", p.UUID, p.Disk, err)
	}
	return found.Device, nil
}

package osd

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/lvm"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// VolumeDisk returns the disk ID of a stack's volume.
func VolumeDisk(v stack.Volume) storage.DiskID {
	return storage.VolumeDisk(lvm.Mapped(v.Group, v.Name))
}

// VolumeRegistry returns the steps with which a stack's plan creates and grows the OSD on its volume. The Node's scanner must treat the
// volume as a disk.
func VolumeRegistry(connect Connect) executor.Registry {
	bind := func(steps func(context.Context, *Node, stack.Volume) ([]Step, error)) executor.Make {
		return func(s plan.Step, report func(executor.Progress)) (executor.Step, error) {
			var a stack.VolumeArgs
			if err := json.Unmarshal(s.Args, &a); err != nil {
				return nil, fault.New(fault.Invalid, "decode the arguments of step %s: %w", s.Kind, err)
			}
			if a.Volume.OSD == nil {
				return nil, fault.New(fault.Invalid, "arguments of step %s: no OSD is specified", s.Kind)
			}
			return &volumeStep{connect: connect.reportingTo(report, s.Sync), volume: a.Volume, steps: steps}, nil
		}
	}
	return executor.Registry{stack.KindMakeOSD: bind(createOnVolume), stack.KindGrowOSD: bind(growOnVolume)}
}

func createOnVolume(_ context.Context, n *Node, v stack.Volume) ([]Step, error) {
	return n.Prepare(Request{UUID: v.OSD.UUID, Disk: VolumeDisk(v), Class: v.OSD.Class})
}

// growOnVolume returns the steps that grow the OSD on a volume, or no steps if the OSD was removed. If an administrator has created another
// OSD on the volume, the steps grow that OSD.
func growOnVolume(ctx context.Context, n *Node, v stack.Volume) ([]Step, error) {
	d, err := n.Disks.Find(ctx, VolumeDisk(v))
	if err != nil {
		return nil, err
	}
	uuid := v.OSD.UUID
	if osd := disk.OSDLabel(d); osd != nil && osd.FSID == n.FSID {
		uuid = osd.UUID
	}
	e, err := n.byUUID(ctx, uuid)
	if errors.Is(err, fault.NotFound) || err == nil && e.Destroyed() {
		return nil, nil
	}
	return n.Grow(Growth{ID: e.ID, UUID: uuid, Disk: d.ID, Interrupt: true}), err
}

// volumeStep is one step of a stack's plan. It runs a list of OSD steps, each of which detects its own progress.
type volumeStep struct {
	connect Connect
	volume  stack.Volume
	steps   func(context.Context, *Node, stack.Volume) ([]Step, error)
}

var _ executor.Step = (*volumeStep)(nil)

func (s *volumeStep) list(ctx context.Context) ([]Step, error) {
	n, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	return s.steps(ctx, n, s.volume)
}

// Check implements executor.Step.
func (s *volumeStep) Check(ctx context.Context) (State, error) {
	steps, err := s.list(ctx)
	if err != nil {
		return Todo, err
	}
	found := Todo
	for _, step := range steps {
		state, err := step.Check(ctx)
		if err != nil || state != Done {
			return max(found, state), err
		}
		found = Begun
	}
	return Done, nil
}

// Do implements executor.Step.
func (s *volumeStep) Do(ctx context.Context) error {
	steps, err := s.list(ctx)
	if err != nil {
		return err
	}
	return Run(ctx, steps, nil)
}

// Verify implements executor.Step.
func (s *volumeStep) Verify(ctx context.Context) error {
	steps, err := s.list(ctx)
	if err != nil {
		return err
	}
	for _, step := range steps {
		if err := step.Verify(ctx); err != nil {
			return err
		}
	}
	return nil
}

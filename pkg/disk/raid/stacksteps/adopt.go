package stacksteps

import (
	"context"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Adopt activates a stack from another machine under its new name. It is safe to repeat after a crash.
func (m *Machine) Adopt(ctx context.Context, args stack.AdoptArgs) error {
	s := args.Stack
	m = m.Of(s)
	if args.Group != s.Volume.Group {
		if err := m.startArrays(ctx, s); err != nil {
			return err
		}
		if err := m.renameGroup(ctx, args.Group, s.Volume); err != nil {
			return err
		}
	}
	if err := m.Activate(ctx, s); err != nil {
		return err
	}
	return m.Lacks(ctx, s)
}

func (m *Machine) renameGroup(ctx context.Context, old string, v stack.Volume) error {
	volumes, err := m.volumes()
	if err != nil {
		return err
	}
	existing, err := volumes.LVs(ctx, v.Group)
	if err != nil || len(existing) > 0 {
		return err
	}
	if existing, err = volumes.LVs(ctx, old); err != nil {
		return err
	}
	if len(existing) == 0 {
		return fault.New(fault.Precondition, "the storage stack's RAID arrays contain no LVM volume group %s", old)
	}
	return volumes.RenameGroup(ctx, old, v.Group)
}

package stacksteps

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// Reached reports whether an array has reached the target state of an interrupted step, even if a member has failed since. It returns
// fault.NotFound if the array is not running. It returns fault.Busy while md is working on the array; md continues that work automatically,
// even when the array is degraded.
func (m *Machine) Reached(ctx context.Context, args stack.ArrayArgs) (bool, error) {
	a, err := m.MD.Find(args.After.UUID)
	if errors.Is(err, fault.NotFound) && args.Before.UUID == "" {
		return false, nil // the array was never created
	}
	if err != nil {
		return false, err
	}
	if a.Syncing() && m.paused() {
		return false, fault.New(fault.Busy,
			"md is still working on array %s (%s), and is throttled because the plan is paused: resume the plan first, then wait for md to finish",
			args.After.Name, a.Action)
	}
	if a.Syncing() {
		return false, fault.New(fault.Busy, "md is still working on array %s (%s): wait until it is done", args.After.Name, a.Action)
	}
	switch {
	case args.Leaves != nil:
		return m.isReplaced(ctx, a, args)
	case args.Before.UUID != "" && args.Before.Size != args.After.Size:
		return a.Component == args.After.Size, nil
	case args.Before.UUID != "" && len(args.Before.Members) == len(args.After.Members):
		return a.Consistency == md.PolicyBitmap, nil
	default:
		return hasShape(a, args.After), nil
	}
}

// isReplaced reports whether the replacement is active and in sync. If neither member is active, the slot still belongs to the old one.
func (m *Machine) isReplaced(ctx context.Context, a md.Array, args stack.ArrayArgs) (bool, error) {
	devices, err := m.devices(ctx, args.Joins())
	if err != nil {
		return false, err
	}
	for _, path := range devices {
		if member, in := a.Member(base(path)); path == "" || !in || !member.InSync || member.Replacing || member.Slot < 0 {
			return false, nil
		}
	}
	return true, nil
}

// Whole reports whether an array has all its members.
func (m *Machine) Whole(want stack.Array) bool {
	a, err := m.MD.Find(want.UUID)
	return err == nil && a.Degraded == 0 && hasShape(a, want)
}

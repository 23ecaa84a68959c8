package stacksteps

import (
	"context"
	"errors"
	"os"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// join adds the missing members of the target array.
func (s *array) join(ctx context.Context) error { return s.Machine.join(ctx, s.args.After) }

// join adds an array's missing members, which must all be attached. It first removes members whose devices are gone. A former member is
// re-added with its data, and md copies the writes that the member missed, using the bitmap if there is one (mdadm(8), --add).
func (m *Machine) join(ctx context.Context, want stack.Array) error {
	return m.withNodes(ctx, want.Members, func() error { return m.addMissing(ctx, want) })
}

func (m *Machine) addMissing(ctx context.Context, want stack.Array) error {
	a, devices, err := m.resolveMembers(ctx, want)
	if err != nil {
		return err
	}
	for i, path := range devices {
		if path == "" {
			return fault.New(fault.Precondition, "array %s: disk %s is missing", want.Name, want.Members[i].Disk)
		}
		if _, in := a.Member(base(path)); in {
			continue
		}
		if err := m.MD.Add(ctx, a, path); err != nil {
			return err
		}
	}
	return nil
}

// resolveMembers removes members whose devices are gone. It returns the array and the paths of its wanted members, with "" for each missing
// member.
func (m *Machine) resolveMembers(ctx context.Context, want stack.Array) (md.Array, []string, error) {
	devices, err := m.devices(ctx, want.Members)
	if err == nil {
		err = m.removeDetached(ctx, want.UUID)
	}
	if err != nil {
		return md.Array{}, nil, err
	}
	a, err := m.MD.Find(want.UUID)
	return a, devices, err
}

// removeDetached removes members whose devices no longer exist.
func (m *Machine) removeDetached(ctx context.Context, uuid string) error {
	a, err := m.MD.Find(uuid)
	if err != nil {
		return err
	}
	for _, member := range a.Members {
		if _, err := os.Stat("/sys/class/block/" + member.Device); errors.Is(err, os.ErrNotExist) {
			return m.MD.RemoveDetached(ctx, a)
		}
	}
	return nil
}

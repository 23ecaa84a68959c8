package stacksteps

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// array holds the parts that all steps on arrays share.
type array struct {
	*Machine
	args   stack.ArrayArgs
	report report
}

// level returns md's name for a level. The single-disk level is a RAID1 with one member.
func level(l layout.Level) string {
	if l == layout.Single {
		return string(layout.RAID1)
	}
	return string(l)
}

// find returns the running array.
func (s *array) find() (md.Array, error) { return s.MD.Find(s.args.After.UUID) }

// devices returns the device paths of members; "" for missing ones.
func (m *Machine) devices(ctx context.Context, members []stack.Partition) ([]string, error) {
	list := make([]string, len(members))
	for i, p := range members {
		path, err := m.member(ctx, p)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		list[i] = path
	}
	return list, nil
}

func base(path string) string { return filepath.Base(path) }

// hasShape reports whether the array has the wanted level and number of members.
func hasShape(a md.Array, want stack.Array) bool {
	return a.Level == level(want.Level) && a.Disks == len(want.Members)
}

// checkComplete returns an error unless the array has exactly the wanted members, all in sync.
func (s *array) checkComplete(ctx context.Context, a md.Array, want stack.Array) error {
	existing, err := s.countInSync(ctx, a, want, nil)
	if err != nil {
		return err
	}
	if !hasShape(a, want) || len(a.Members) != existing {
		return fault.New(fault.Precondition, "array %s is %s with %d member slots and %d devices, but the plan expects %s with %d member slots",
			want.Name, a.Level, a.Disks, len(a.Members), level(want.Level), len(want.Members))
	}
	return nil
}

// countInSync counts the wanted members that are in sync. It returns an error for the first member that is not in sync, unless that member
// is listed in mayLack.
func (s *array) countInSync(ctx context.Context, a md.Array, want stack.Array, mayLack []string) (int, error) {
	devices, err := s.devices(ctx, want.Members)
	if err != nil {
		return 0, err
	}
	existing := 0
	for i, path := range devices {
		p := want.Members[i]
		m, in := a.Member(base(path))
		switch {
		case slices.Contains(mayLack, p.UUID):
			continue
		case path == "":
			return existing, fault.New(fault.Precondition, "array %s: disk %s is missing", want.Name, p.Disk)
		case !in:
			return existing, fault.New(fault.Precondition, "array %s: disk %s (%s) is not a member", want.Name, p.Disk, path)
		case m.Faulty:
			return existing, fault.New(fault.Precondition, "array %s: disk %s (%s) has failed: replace it", want.Name, p.Disk, path)
		case !m.InSync || m.Replacing || m.Slot < 0:
			return existing, fault.New(fault.Precondition, "array %s: disk %s (%s) is not in sync", want.Name, p.Disk, path)
		}
		existing++
	}
	return existing, nil
}

// Verify compares the array with the plan: members, level and sizes.
func (s *array) Verify(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	return s.checkAsPlanned(ctx, a)
}

func (s *array) checkAsPlanned(ctx context.Context, a md.Array) error {
	want := s.args.After
	if err := s.checkComplete(ctx, a, want); err != nil {
		return err
	}
	if a.Component != want.Size || a.Capacity != want.Capacity() {
		return fault.New(fault.Precondition, "array %s has a capacity of %d bytes (%d per member), but the plan expects %d bytes (%d per member)",
			want.Name, a.Capacity, a.Component, want.Capacity(), want.Size)
	}
	return nil
}

// checkInitialState returns an error unless the array is in the step's initial state.
func (s *array) checkInitialState(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	return s.checkComplete(ctx, a, s.args.Before)
}

// maxIdlePolls is the number of polls for which md may stay idle before this counts as an error. A recovery starts shortly after a member
// is added.
const maxIdlePolls = 20

// awaitDone waits until the given function returns nil and md is idle. While waiting, it reports progress, applies the speed limit, and
// stops any scrub that blocks the work. It always removes the speed limit before it returns.
func (s *array) awaitDone(ctx context.Context, done func(md.Array) error) error {
	idle := 0
	err := wait.Until(ctx, s.Interval, func() (bool, error) {
		a, err := s.find()
		if err != nil {
			return false, err
		}
		if a.Syncing() {
			idle = 0
			s.reportProgress(a)
			return false, s.throttle(a)
		}
		cause := done(a)
		if cause == nil {
			return true, nil
		}
		if a.Scrubbing() {
			return false, s.MD.Idle(a)
		}
		if idle++; idle < maxIdlePolls {
			return false, nil
		}
		return false, fmt.Errorf("the md resync or reshape stopped before it finished: %w", cause)
	})
	if err := errors.Join(err, s.liftSpeedLimit(s.args.After.UUID)); err != nil {
		return fmt.Errorf("wait for array %s: %w", s.args.After.Name, err)
	}
	return nil
}

// awaitIdle waits until md is completely idle, because it refuses a reshape even during a scrub.
func (s *array) awaitIdle(ctx context.Context) error {
	return s.awaitDone(ctx, func(a md.Array) error {
		if a.Busy() {
			return fault.New(fault.Busy, "array %s: %s is still running", s.args.After.Name, a.Action)
		}
		return nil
	})
}

func (s *array) reportProgress(a md.Array) {
	if s.report != nil && a.Total > 0 {
		s.report(executor.Progress{Done: a.Done, Total: a.Total, Rate: a.Speed})
	}
}

// awaitTargetState waits until the array is in its target state. The kernel sometimes finishes a reshape without enlarging the array's
// block device, which would then keep its old size until the next assembly.
func (s *array) awaitTargetState(ctx context.Context) error {
	want := s.args.After
	return s.awaitDone(ctx, func(a md.Array) error {
		cause := s.checkAsPlanned(ctx, a)
		if a.Component == want.Size && a.Capacity < want.Capacity() && s.checkComplete(ctx, a, want) == nil {
			return errors.Join(cause, s.MD.UseFullSize(a))
		}
		return cause
	})
}

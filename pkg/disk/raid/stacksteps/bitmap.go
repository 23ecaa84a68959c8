package stacksteps

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// addBitmap is the step that gives an array its write-intent bitmap. It ignores the policy in its arguments: stored plans also use the step
// to add a partial parity log, and to remove that log before a reshape. A bitmap serves both purposes.
type addBitmap struct{ array }

func (s *addBitmap) Check(ctx context.Context) (executor.State, error) {
	if s.Verify(ctx) == nil {
		return executor.Done, nil
	}
	return executor.Begun, s.array.Verify(ctx)
}

func (s *addBitmap) Do(ctx context.Context) error {
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	a, err := s.find()
	if err != nil {
		return err
	}
	return s.MD.AddBitmap(ctx, a)
}

func (s *addBitmap) Verify(ctx context.Context) error {
	if err := s.array.Verify(ctx); err != nil {
		return err
	}
	a, err := s.find()
	if err == nil && a.Consistency != md.PolicyBitmap {
		return fault.New(fault.Precondition, "array %s has consistency policy %s, but the plan expects a bitmap",
			s.args.After.Name, a.Consistency)
	}
	if a.WritesBlocked {
		return fault.New(fault.Precondition, "writes to array %s are still blocked: run the plan again", s.args.After.Name)
	}
	return err
}

// ReplaceParityLogs gives a bitmap to each RAID5 of a stack that is complete and idle, and removes its partial parity log. The array stays
// in use. The other arrays need another call later.
func (m *Machine) ReplaceParityLogs(ctx context.Context, s stack.Stack) error {
	var errs []error
	for _, want := range s.Arrays {
		a, err := m.MD.Find(want.UUID)
		if err == nil && a.Level == level(layout.RAID5) && a.Consistency != md.PolicyBitmap && a.Degraded == 0 {
			if a, err = m.MD.Settle(ctx, a); err == nil && !a.Busy() {
				err = m.MD.AddBitmap(ctx, a)
			}
		}
		if !errors.Is(err, fault.NotFound) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

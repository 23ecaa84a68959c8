package stacksteps

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

// reshape is the step that adds members to an array. Depending on the RAID level and the number of members, md runs a
// recovery or a reshape.
type reshape struct{ array }

func (s *reshape) Check(ctx context.Context) (executor.State, error) {
	a, err := s.find()
	if err != nil {
		return executor.Todo, err
	}
	if !a.Syncing() && s.Verify(ctx) == nil {
		return executor.Done, nil
	}
	if a.Syncing() || hasShape(a, s.args.After) || s.joined(ctx, a) {
		return executor.Begun, nil
	}
	return executor.Todo, s.checkInitialState(ctx)
}

// joined reports whether a new member is in the array already.
func (s *reshape) joined(ctx context.Context, a md.Array) bool {
	devices, err := s.devices(ctx, s.args.Joins())
	if err != nil {
		return false
	}
	for _, path := range devices {
		if _, in := a.Member(base(path)); in && path != "" {
			return true
		}
	}
	return false
}

func (s *reshape) Do(ctx context.Context) error {
	// md refuses a reshape during a resync, such as the one after a crash.
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	if err := s.recheckIfUnchanged(ctx); err != nil {
		return err
	}
	if err := s.join(ctx); err != nil {
		return err
	}
	if err := s.startReshape(ctx); err != nil {
		return errors.Join(err, s.liftSpeedLimit(s.args.After.UUID))
	}
	return s.awaitTargetState(ctx)
}

// recheckIfUnchanged repeats the test that Check performs, unless the step has already changed the array. Repeating it is necessary because
// the array may have been syncing when Check ran.
func (s *reshape) recheckIfUnchanged(ctx context.Context) error {
	a, err := s.find()
	if err != nil || hasShape(a, s.args.After) || s.joined(ctx, a) {
		return err
	}
	return s.checkComplete(ctx, a, s.args.Before)
}

// startReshape starts the reshape unless it has begun.
func (s *reshape) startReshape(ctx context.Context) error {
	a, err := s.find()
	want := s.args.After
	if err != nil || hasShape(a, want) {
		return err
	}
	if err := s.throttle(a); err != nil { // otherwise the reshape's first seconds would run without a limit
		return err
	}
	return s.MD.Reshape(ctx, a, level(want.Level), len(want.Members))
}

// widen is the step that grows a single-member array to the size of its partition.
type widen struct{ array }

func (s *widen) Check(ctx context.Context) (executor.State, error) {
	if s.Verify(ctx) == nil {
		return executor.Done, nil
	}
	return executor.Todo, s.checkInitialState(ctx)
}

func (s *widen) Do(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	if err := s.MD.Widen(ctx, a, s.args.After.Size); err != nil {
		return err
	}
	return s.awaitTargetState(ctx)
}

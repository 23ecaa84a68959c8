package stacksteps

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// create is the step that creates an array and waits for its initial sync.
type create struct{ array }

// Check fails if a member contains anything that this step did not write.
func (s *create) Check(ctx context.Context) (state executor.State, err error) {
	err = s.withNodes(ctx, s.args.After.Members, func() (err error) {
		state, err = s.check(ctx)
		return err
	})
	return state, err
}

func (s *create) check(ctx context.Context) (executor.State, error) {
	a, err := s.find()
	if err == nil {
		if s.Verify(ctx) == nil && !a.Syncing() {
			return executor.Done, nil
		}
		return executor.Begun, nil
	}
	if !errors.Is(err, fault.NotFound) {
		return executor.Todo, err
	}
	for _, p := range s.args.After.Members {
		path, err := s.member(ctx, p)
		if err != nil {
			return executor.Todo, err
		}
		if uuid, err := s.MD.MemberOf(path); err != nil || uuid == s.args.After.UUID {
			return executor.Begun, err
		}
		found, err := s.GPT.Signatures(ctx, path)
		if err != nil {
			return executor.Todo, err
		}
		if len(found) > 0 {
			return executor.Todo, fault.New(fault.Precondition, "partition %s of disk %s contains %s", path, p.Disk, strings.Join(found, ", "))
		}
	}
	return executor.Todo, nil
}

// Do reuses an array that is already running or has all its superblocks. A partly created array is created again, which is safe because the
// step was never verified and so the array holds no data.
func (s *create) Do(ctx context.Context) error {
	if _, err := s.find(); errors.Is(err, fault.NotFound) {
		if err := s.withNodes(ctx, s.args.After.Members, func() error { return s.make(ctx) }); err != nil {
			return err
		}
	} else if err != nil {
		return err
	}
	return s.awaitTargetState(ctx)
}

func (s *create) make(ctx context.Context) error {
	devices, err := s.devices(ctx, s.args.After.Members)
	if err != nil {
		return err
	}
	marked := 0
	for _, path := range devices {
		uuid, err := s.MD.MemberOf(path)
		if err != nil {
			return err
		}
		if uuid == s.args.After.UUID {
			marked++
		}
	}
	if marked == len(devices) {
		return s.MD.Assemble(ctx, s.args.After.Name, s.args.After.UUID, devices)
	}
	want := s.args.After
	return s.MD.Create(ctx, md.Creation{
		Name: want.Name, UUID: want.UUID, Level: level(want.Level), Component: want.Size, DataOffset: stack.Head, Chunk: stack.Chunk,
		Bitmap: want.Consistency == stack.Bitmap, AssumeClean: s.args.Zeroed, Members: devices,
	})
}

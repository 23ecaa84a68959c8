package stacksteps

import (
	"context"
	"errors"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/disk/md"
)

// replace is the step that copies a member to its replacement while the array is in use.
type replace struct{ array }

func (s *replace) Check(ctx context.Context) (executor.State, error) {
	a, err := s.find()
	if err != nil {
		return executor.Todo, err
	}
	if s.Verify(ctx) == nil {
		return executor.Done, nil
	}
	devices, err := s.devices(ctx, s.args.Joins())
	if err != nil {
		return executor.Todo, err
	}
	for _, path := range devices {
		if _, in := a.Member(base(path)); in {
			return executor.Begun, nil
		}
	}
	_, err = s.countInSync(ctx, a, s.args.Before, s.args.MayLack)
	return executor.Todo, err
}

// Verify checks that the old member is gone, and that all others are present, except those that the plan replaces later.
func (s *replace) Verify(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	if _, err := s.countInSync(ctx, a, s.args.After, s.args.MayLack); err != nil {
		return err
	}
	path, err := s.oldMemberDevice(ctx)
	if _, in := a.Member(base(path)); err == nil && in && path != "" {
		err = fault.New(fault.Precondition, "array %s: disk %s is still a member", s.args.After.Name, s.args.Leaves.Disk)
	}
	return err
}

func (s *replace) Do(ctx context.Context) error {
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	old, err := s.oldMemberDevice(ctx)
	if err != nil {
		return err
	}
	if err := s.startCopy(ctx, old); err != nil {
		return err
	}
	if err := s.awaitDone(ctx, func(a md.Array) error { return s.checkCopied(ctx, a, old) }); err != nil {
		return err
	}
	return s.removeOldMember(ctx)
}

// startCopy adds the replacement and starts the copy. It freezes the array in the meantime, because md would otherwise use the new disk to
// rebuild a different, missing member.
func (s *replace) startCopy(ctx context.Context, old string) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	m, in := a.Member(base(old))
	copies := in && isActiveMember(m)
	if copies {
		if err := s.MD.Freeze(a); err != nil {
			return err
		}
	}
	err = s.joinNew(ctx)
	if err == nil && copies {
		err = s.copyTo(ctx, old)
	}
	return errors.Join(err, s.thaw())
}

// thaw unfreezes the array at the end of startCopy, or after an earlier run was interrupted in startCopy.
func (s *array) thaw() error {
	a, err := s.find()
	if err == nil && a.Action == "frozen" {
		err = s.MD.Idle(a)
	}
	return err
}

// joinNew adds only the replacement. Other missing members have their own steps.
func (s *replace) joinNew(ctx context.Context) error {
	want := s.args.After
	want.Members = s.args.Joins()
	return s.Machine.join(ctx, want)
}

// copyTo starts the copy, unless the replacement already has a slot.
func (s *replace) copyTo(ctx context.Context, old string) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	fresh, err := s.member(ctx, s.args.Joins()[0])
	if err != nil {
		return err
	}
	if n, _ := a.Member(base(fresh)); isActiveMember(n) {
		return nil
	}
	return s.MD.Replace(ctx, a, old, fresh)
}

// checkCopied returns an error unless the new member has taken over.
func (s *replace) checkCopied(ctx context.Context, a md.Array, old string) error {
	path, err := s.member(ctx, s.args.Joins()[0])
	if err != nil {
		return err
	}
	return checkReplaced(a, base(old), base(path))
}

// oldMemberDevice returns the device of the old member, or "" if it is missing.
func (s *array) oldMemberDevice(ctx context.Context) (string, error) {
	path, err := s.member(ctx, *s.args.Leaves)
	if errors.Is(err, fault.NotFound) {
		return "", nil
	}
	return path, err
}

// removeOldMember removes the old member. md marks that member as faulty when the copy is complete. If there was no copy, removeOldMember
// marks it as faulty itself.
func (s *array) removeOldMember(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	path, err := s.oldMemberDevice(ctx)
	if err != nil {
		return err
	}
	if path == "" {
		return s.MD.RemoveDetached(ctx, a)
	}
	m, in := a.Member(base(path))
	if !in {
		return nil
	}
	if isActiveMember(m) {
		if err := checkRemovable(a, base(path)); err != nil {
			return err
		}
		if err := s.MD.Fail(ctx, a, path); err != nil {
			return err
		}
	}
	return s.MD.Remove(ctx, a, path)
}

// drop is the step that removes a member before its replacement is attached.
type drop struct{ array }

// Check refuses to remove an active member while another member is missing, because the array would lose either its data or its remaining
// redundancy.
func (s *drop) Check(ctx context.Context) (executor.State, error) {
	if s.Verify(ctx) == nil {
		return executor.Done, nil
	}
	a, err := s.find()
	if err != nil {
		return executor.Todo, err
	}
	if a.Syncing() {
		return executor.Begun, nil // Do repeats this check when md is idle
	}
	return executor.Todo, s.mayDrop(ctx)
}

func (s *drop) Do(ctx context.Context) error {
	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	if err := s.mayDrop(ctx); err != nil {
		return err
	}
	return s.removeOldMember(ctx)
}

// mayDrop returns an error if the member is active and not all others are in sync.
func (s *drop) mayDrop(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	path, err := s.oldMemberDevice(ctx)
	if err != nil {
		return err
	}
	if m, in := a.Member(base(path)); !in || !isActiveMember(m) {
		return nil
	}
	if err := s.checkComplete(ctx, a, s.args.Before); err != nil {
		return err
	}
	return checkRemovable(a, base(path))
}

// Verify checks that the member has been removed and that no other member is missing.
func (s *drop) Verify(ctx context.Context) error {
	a, err := s.find()
	if err != nil {
		return err
	}
	path, err := s.oldMemberDevice(ctx)
	if err != nil {
		return err
	}
	if _, in := a.Member(base(path)); in && path != "" || len(a.Members) != len(s.args.After.Members)-1 {
		return fault.New(fault.Precondition, "array %s: disk %s is still a member, or another member is missing",
			s.args.After.Name, s.args.Leaves.Disk)
	}
	return nil
}

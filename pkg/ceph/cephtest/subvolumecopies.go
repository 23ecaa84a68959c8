package cephtest

import (
	"context"
	"maps"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

func (s *fakeSubvolumes) EnsureSnapshot(ctx context.Context, name, snap string) error {
	return s.with(ctx, "EnsureSnapshot", name, func(v *subvolume) error {
		if _, ok := v.snapshots[snap]; ok {
			return nil
		}
		if err := v.ready(name); err != nil {
			return err
		}
		v.snapshots[snap] = v.info
		return nil
	})
}

func (s *fakeSubvolumes) RemoveSnapshot(ctx context.Context, name, snap string) error {
	return s.with(ctx, "RemoveSnapshot", name, func(v *subvolume) error {
		if _, ok := v.snapshots[snap]; !ok {
			return fault.New(fault.NotFound, "subvolume %s has no snapshot %s", name, snap)
		}
		delete(v.snapshots, snap)
		if v.retired() && len(v.snapshots) == 0 {
			delete(s.subvolumes, s.key(name))
		}
		return nil
	})
}

func (s *fakeSubvolumes) Snapshots(ctx context.Context, name string) (names []string, err error) {
	err = s.with(ctx, "Snapshots", name, func(v *subvolume) error {
		names = slices.Sorted(maps.Keys(v.snapshots))
		return nil
	})
	return names, err
}

// HoldCopies makes copies of subvolumes wait until the returned function is called.
func (f *Fake) HoldCopies() (resume func()) {
	held := make(chan struct{})
	f.mu.Lock()
	defer f.mu.Unlock()
	f.heldCopies = held
	return func() { close(held) }
}

func (s *fakeSubvolumes) Copy(ctx context.Context, spec ceph.CopySpec, _ *ceph.CopyProgress) error {
	s.mu.Lock()
	held := s.heldCopies
	s.mu.Unlock()
	if held != nil {
		select {
		case <-held:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return s.with(ctx, "Copy", spec.Name, func(target *subvolume) error {
		source, err := s.get(spec.From.Subvolume)
		if err != nil {
			return err
		}
		snapshot, ok := source.snapshots[spec.From.Snapshot]
		if !ok {
			return fault.New(fault.NotFound, "subvolume %s has no snapshot %s", spec.From.Subvolume, spec.From.Snapshot)
		}
		target.info.Quota, target.mode = max(snapshot.Quota, spec.Quota), source.mode
		return nil
	})
}

func (s *fakeSubvolumes) CheckCopyCaps(ctx context.Context) error {
	return s.doNothing(ctx, "CheckCopyCaps", "")
}

func (s *fakeSubvolumes) EvictCopier(ctx context.Context, name string) error {
	return s.doNothing(ctx, "EvictCopier", name)
}

func (s *fakeSubvolumes) doNothing(ctx context.Context, op, name string) error {
	if err := s.begin(ctx, op, name); err != nil {
		return err
	}
	s.mu.Unlock()
	return nil
}

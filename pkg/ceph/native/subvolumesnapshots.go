package native

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

func (s *subvolumes) EnsureSnapshot(ctx context.Context, name, snapshot string) error {
	err := s.directly(ctx, "snapshot", name, func(ctx context.Context, dir subvolumedir.Subvolume) error {
		return dir.EnsureSnapshot(ctx, snapshot)
	})
	if !errors.Is(err, errUseManager) {
		return err
	}
	_, err = s.snapshot(ctx, "create", name, snapshot)
	if errors.Is(err, fault.Exists) {
		return nil
	}
	return err
}

func (s *subvolumes) snapshot(ctx context.Context, verb, name, snapshot string) ([]byte, error) {
	return s.mgr(ctx, "fs subvolume snapshot "+verb, name, map[string]any{"snap_name": snapshot})
}

func (s *subvolumes) RemoveSnapshot(ctx context.Context, name, snapshot string) error {
	_, err := s.snapshot(ctx, "rm", name, snapshot)
	for tries := 0; isAgain(err) && tries < 5; tries++ {
		copies, copiesErr := s.pendingClones(ctx, name, snapshot)
		switch {
		case copiesErr != nil:
			return copiesErr
		case len(copies) > 0:
			return fault.New(fault.Busy, "the snapshot is being copied into %s; wait for the copy or cancel it: %v", strings.Join(copies, ", "), err)
		}
		// The last copy has just finished, or the pool is full. The manager then cannot rewrite the subvolume's metadata, and needs force.
		force := strings.Contains(err.Error(), "failed to remove snapshot metadata")
		_, err = s.mgr(ctx, "fs subvolume snapshot rm", name, map[string]any{"snap_name": snapshot, "force": force})
	}
	if err == nil && s.isMarked(ctx, name) {
		s.requestSweep() // it removes the subvolume after its last snapshot
	}
	if errors.Is(err, fault.NotFound) {
		if finishErr := s.finishRetired(ctx, name); finishErr != nil {
			return finishErr
		}
	}
	return err
}

func (s *subvolumes) pendingClones(ctx context.Context, name, snapshot string) ([]string, error) {
	out, err := s.snapshot(ctx, "info", name, snapshot)
	if err != nil {
		return nil, err
	}
	return decodePendingClones(out)
}

func (s *subvolumes) Snapshots(ctx context.Context, name string) ([]string, error) {
	var names []string // only read if the function has returned
	err := s.directly(ctx, "list the snapshots of", name, func(ctx context.Context, dir subvolumedir.Subvolume) (err error) {
		names, err = dir.Snapshots(ctx)
		return err
	})
	if err == nil {
		return names, nil
	}
	if !errors.Is(err, errUseManager) {
		return nil, err
	}
	out, err := s.mgr(ctx, "fs subvolume snapshot ls", name, nil)
	if err != nil {
		return nil, err
	}
	return decodeNames(out)
}

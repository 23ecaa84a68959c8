package native

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
)

// CreateSnapshot first checks whether the snapshot exists, because the manager reports success for a second creation (mksnap in the volumes
// module's fs/operations/snapshot_util.py). Two concurrent callers may both succeed.
func (s *subvolumes) CreateSnapshot(ctx context.Context, name, snapshot string) error {
	_, err := s.snapshot(ctx, "info", name, snapshot)
	if err == nil {
		return fault.New(fault.Exists, "subvolume %s/%s/%s already has a snapshot named %s", s.filesystem, s.group, name, snapshot)
	}
	if !errors.Is(err, fault.NotFound) {
		return err
	}
	return s.EnsureSnapshot(ctx, name, snapshot)
}

func (s *subvolumes) EnsureSnapshot(ctx context.Context, name, snapshot string) error {
	_, err := s.snapshot(ctx, "create", name, snapshot)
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
		copies, copiesErr := s.Copies(ctx, name, snapshot)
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
	if errors.Is(err, fault.NotFound) {
		if finishErr := s.finishRetired(ctx, name); finishErr != nil {
			return finishErr
		}
	}
	return err
}

func (s *subvolumes) Copies(ctx context.Context, name, snapshot string) ([]string, error) {
	out, err := s.snapshot(ctx, "info", name, snapshot)
	if err != nil {
		return nil, err
	}
	return decodePendingClones(out)
}

// finishRetired removes a retired subvolume that has no snapshots left. Such a subvolume remains if the manager dies after removing the
// last snapshot but before removing the subvolume.
func (s *subvolumes) finishRetired(ctx context.Context, name string) error {
	info, err := s.Info(ctx, name)
	if errors.Is(err, fault.NotFound) || err == nil && info.State != ceph.SubvolumeRetained {
		return nil
	}
	if err != nil {
		return err
	}
	err = s.Remove(ctx, name)
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Busy) {
		return nil
	}
	return err
}

func (s *subvolumes) Snapshots(ctx context.Context, name string) ([]string, error) {
	out, err := s.mgr(ctx, "fs subvolume snapshot ls", name, nil)
	if err != nil {
		return nil, err
	}
	return decodeNames(out)
}

// Clone first checks whether the name is taken. If a retired subvolume had that name, the manager would put the copy into it, next to its
// old snapshots.
func (s *subvolumes) Clone(ctx context.Context, name string, from ceph.SubvolumeSnapshot, spec ceph.SubvolumeSpec) error {
	switch _, err := s.queryInfo(ctx, name); {
	case err == nil || isAgain(err):
		return fault.New(fault.Exists, "subvolume %s/%s/%s exists", s.filesystem, s.group, name)
	case !errors.Is(err, fault.NotFound):
		return err
	}
	more := map[string]any{"snap_name": from.Snapshot, "target_sub_name": name, "target_group_name": s.group}
	if spec.DataPool != "" {
		more["pool_layout"] = spec.DataPool
	}
	_, err := s.mgr(ctx, "fs subvolume snapshot clone", from.Subvolume, more)
	return err
}

func (s *subvolumes) CloneStatus(ctx context.Context, name string) (ceph.CloneStatus, error) {
	status, err := s.queryCloneStatus(ctx, name)
	if !errors.Is(err, fault.Unsupported) {
		return status, err
	}
	// Either the subvolume is not a clone, or the manager does not support the command. In the latter case, the info query fails too.
	if _, err := s.queryInfo(ctx, name); err != nil {
		return ceph.CloneStatus{}, err
	}
	return ceph.CloneStatus{State: ceph.CloneComplete, Percent: -1}, nil
}

// queryCloneStatus returns fault.Unsupported for a subvolume that is not a clone.
func (s *subvolumes) queryCloneStatus(ctx context.Context, name string) (ceph.CloneStatus, error) {
	out, err := s.mgr(ctx, "fs clone status", "", map[string]any{"clone_name": name})
	if err != nil {
		return ceph.CloneStatus{}, err
	}
	return decodeCloneStatus(out)
}

// CancelClone blocks until the manager's copy job notices the cancellation. The job checks for it after each chunk of a file. In Ceph 16.2,
// the volumes module serves no other command meanwhile.
func (s *subvolumes) CancelClone(ctx context.Context, name string) error {
	_, err := s.mgr(ctx, "fs clone cancel", "", map[string]any{"clone_name": name})
	if !errors.Is(err, fault.Invalid) && !errors.Is(err, fault.Unsupported) {
		return err
	}
	status, statusErr := s.CloneStatus(ctx, name)
	switch {
	case statusErr != nil:
		return statusErr
	case status.State.Running():
		return fault.New(fault.Unavailable, "the copy is still running; try again: %v", err)
	}
	return fault.New(fault.Precondition, "no subvolume copy is in progress: %v", err)
}

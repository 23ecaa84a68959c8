package native

import (
	"context"
	"errors"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/subvolumedir"
)

// Retire marks the subvolume if the manager cannot rewrite its metadata, as on a full cluster.
func (s *subvolumes) Retire(ctx context.Context, name string) error {
	if s.isMarked(ctx, name) {
		return s.removeIfUnused(ctx, name)
	}
	err := s.remove(ctx, name, map[string]any{"retain_snapshots": true})
	if !errors.Is(err, fault.Exhausted) {
		return err
	}
	if markErr := s.mark(ctx, name, subvolumedir.Subvolume.MarkRetired); markErr != nil {
		return errors.Join(err, markErr)
	}
	return nil
}

func (s *subvolumes) IsRetired(ctx context.Context, name string) (bool, error) {
	if s.isMarked(ctx, name) {
		return true, nil
	}
	info, err := s.Info(ctx, name)
	return info.State == ceph.SubvolumeRetained, err
}

// isMarked is false if the file system cannot be mounted. The next sweep then finds the mark.
func (s *subvolumes) isMarked(ctx context.Context, name string) bool {
	isMarked := false // only read if the function has returned
	return s.directly(ctx, "check", name, func(ctx context.Context, dir subvolumedir.Subvolume) (err error) {
		isMarked, err = dir.IsMarkedRetired(ctx)
		return err
	}) == nil && isMarked
}

// mark calls one of the methods that mark a subvolume as retired, and schedules freeing its files.
func (s *subvolumes) mark(ctx context.Context, name string, method func(subvolumedir.Subvolume, context.Context) error) error {
	var failure error // only read if the function has returned
	err := s.directly(ctx, "retire", name, func(ctx context.Context, dir subvolumedir.Subvolume) error {
		failure = method(dir, ctx)
		return failure
	})
	switch {
	case err == nil:
		s.requestSweep()
		return nil
	case !errors.Is(err, errUseManager):
		return err
	case errors.Is(failure, subvolumedir.ErrNotRetired):
		return failure
	}
	return fault.New(fault.Unavailable, "the deletion of subvolume %s can only be finished in a mount of file system %s, which has "+
		"failed: repeat the request in a minute; the log of the CSI controller has the cause", name, s.filesystem)
}

func (s *subvolumes) requestSweep() {
	if mounts := s.mounts(); mounts != nil {
		mounts.sweep.request()
		mounts.purge.request()
	}
}

// lacksFiles reports whether the manager has refused a subvolume that exists, because the directory of its files is missing. Only the text
// distinguishes that from a missing subvolume (subvolume_v2.py, open).
func lacksFiles(err error) bool {
	return errors.Is(err, fault.NotFound) && strings.Contains(err.Error(), "mount path missing")
}

// restoreFiles makes a subvolume that lacksFiles usable for a command of the manager. It returns fault.NotFound only for a command whose
// caller does not conclude from it that a deletion has succeeded.
func (s *subvolumes) restoreFiles(ctx context.Context, prefix, name string) error {
	if prefix == removeCommand {
		return s.mark(ctx, name, subvolumedir.Subvolume.MarkRetired)
	}
	switch err := s.mark(ctx, name, subvolumedir.Subvolume.FinishRetirement); {
	case !errors.Is(err, subvolumedir.ErrNotRetired):
		return err
	case prefix == "fs subvolume snapshot rm":
		return fault.New(fault.Precondition, "subvolume %s: %v: delete the volume first", name, err)
	default:
		return fault.New(fault.NotFound, "subvolume %s: %v", name, err)
	}
}

// finishRetired removes a retired subvolume that has no snapshots left. Such a subvolume remains if it is only marked, or if the manager
// dies after removing the last snapshot but before removing the subvolume.
func (s *subvolumes) finishRetired(ctx context.Context, name string) error {
	isRetired, err := s.IsRetired(ctx, name)
	if isRetired {
		return s.removeIfUnused(ctx, name)
	}
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// removeIfUnused removes a retired subvolume unless it has snapshots. On a full cluster, the manager fails while the subvolume's own trash
// has files, so a sweep must empty that first.
func (s *subvolumes) removeIfUnused(ctx context.Context, name string) error {
	err := s.Remove(ctx, name)
	if errors.Is(err, fault.Exhausted) {
		s.requestSweep()
		return nil
	}
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Busy) {
		return nil
	}
	return err
}

package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// tendVolumes takes and expires the scheduled snapshots, and cleans up after deleted volumes and killed work.
func (x scheduler) tendVolumes(ctx context.Context, all view) error {
	errs := []error{x.temporaries.removeStaleMounts(ctx), x.hooks.cleanUpCommands(ctx)}
	for _, v := range all.volumes {
		if err := errors.Join(x.tendVolume(ctx, all, v), x.hooks.noteLostCommands(ctx, v)); err != nil && ctx.Err() == nil {
			errs = append(errs, fmt.Errorf("%s: %w", v.subject(), err))
		}
	}
	return errors.Join(errs...)
}

func (x scheduler) tendVolume(ctx context.Context, all view, v volumeState) error {
	if v.isBucket() {
		return x.checkBucket(ctx, v)
	}
	if v.Restoring != nil {
		return x.hold(ctx, v.key(), nil, func(ctx context.Context) error { return x.temporaries.undoRestore(ctx, v.Type, v.Name) })
	}
	r, err := x.lookUp(ctx, record.KindVolume, v.driver(), v.Name)
	switch {
	case err != nil:
		return err
	case r == nil || v.ID != lineageOf(r):
		return x.forgetVolume(ctx, v)
	}
	if isStandby(r) != v.Standby {
		defer x.wake.Wake() // a promoted volume may be due
		return x.editVolume(ctx, v, func(v *volumeState) { v.Standby, v.SnapshotsSince = isStandby(r), x.Now() })
	}
	return errors.Join(x.temporaries.releaseKept(ctx, all, v, r), x.takeSnapshots(ctx, v, r))
}

// forgetVolume removes the state of a deleted volume. Its backups and its scheduled snapshots stay.
func (x scheduler) forgetVolume(ctx context.Context, v volumeState) error {
	if err := x.temporaries.releaseKept(ctx, view{}, v, nil); err != nil {
		return err
	}
	x.Log.Info("a volume or bucket was deleted, so its schedule was removed", logging.KeyName, v.Name, "type", v.Type)
	return x.updateVolume(ctx, v.Type, v.Name, func(now *volumeState) error {
		if now.ID == v.ID && now.Restoring == nil && !now.keepsSnapshots() {
			return errRemove
		}
		return nil
	})
}

func (x scheduler) takeSnapshots(ctx context.Context, v volumeState, r *volumeapi.Record) error {
	if v.Standby || !v.snapshotsNeedWork(x.Now()) {
		return nil
	}
	return x.hold(ctx, v.key(), nil, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*stepTimeout)
		defer cancel()
		v, err := load[volumeState](ctx, x.store, v.key()) // another machine may have done the work
		if err != nil || v.ID != lineageOf(r) {
			return err
		}
		err = x.rotateSnapshots(ctx, v, r)
		return errors.Join(err, x.editVolume(ctx, v, func(v *volumeState) { v.SnapshotError = errorText(err) }))
	})
}

func errorText(err error) string {
	if err == nil {
		return ""
	}
	return strings.ReplaceAll(err.Error(), "\n", "; ")
}

// lastSnapshot returns the time of the snapshot that was taken last, which is not the latest time if the clock was wrong.
func (v volumeState) lastSnapshot() time.Time {
	for _, s := range slices.Backward(v.Taken) {
		if s.ID != "" {
			return s.Time
		}
	}
	return time.Time{}
}

func (v volumeState) expiredSnapshots(now time.Time) []scheduledSnapshot {
	return retention.Expired(v.Snapshots, v.Taken, func(s scheduledSnapshot) time.Time { return s.Time }, v.local(now))
}

func (v volumeState) snapshotDue(now time.Time) bool {
	return v.Snapshots.Due(v.lastSnapshot(), v.local(now))
}

func (v volumeState) snapshotsNeedWork(now time.Time) bool {
	return v.snapshotDue(now) || len(v.expiredSnapshots(now)) > 0 || v.SnapshotError != "" ||
		slices.ContainsFunc(v.Taken, func(s scheduledSnapshot) bool { return s.ID == "" })
}

// rotateSnapshots takes the snapshot that is due. It expires older ones only after that has succeeded, and keeps the one
// that an unfinished rollback needs.
func (x scheduler) rotateSnapshots(ctx context.Context, v volumeState, volume *volumeapi.Record) (err error) {
	now := x.Now()
	save := func() error { return x.editVolume(ctx, v, func(stored *volumeState) { stored.Taken = v.Taken }) }
	if v.Taken, err = x.existingSnapshots(ctx, v); err != nil {
		return err
	}
	if v.snapshotDue(now) {
		entry := scheduledSnapshot{Name: volumeid.SnapshotName(v.Name, "auto", now), Time: now.UTC()}
		v.Taken = append(v.Taken, entry)
		if err := save(); err != nil {
			return err
		}
		taken, err := x.csi.Snapshot(ctx, volumeOf(volume), entry.Name)
		if err != nil {
			return err
		}
		v.Taken[len(v.Taken)-1].ID = taken.ID
	}
	for _, s := range v.expiredSnapshots(now) {
		current, failed := x.lookUp(ctx, record.KindVolume, v.driver(), v.Name) // a rollback may have begun meanwhile
		if failed != nil || current == nil || s.ID == current.RollbackTo {
			err = errors.Join(err, failed)
			continue
		}
		if failed := x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: s.ID, Driver: v.driver()}); failed != nil {
			err = errors.Join(err, fmt.Errorf("expire snapshot %s: %w", s.Name, failed))
			continue
		}
		v.Taken = slices.DeleteFunc(v.Taken, func(other scheduledSnapshot) bool { return other.ID == s.ID })
	}
	return errors.Join(err, save())
}

// existingSnapshots drops the entries of snapshots that were deleted or never finished, so that they do not count as kept.
func (x scheduler) existingSnapshots(ctx context.Context, v volumeState) ([]scheduledSnapshot, error) {
	ready, unfinished, err := x.lookUpSnapshots(ctx, v)
	if err != nil {
		return nil, err
	}
	for _, s := range unfinished {
		if err := x.csi.DeleteSnapshot(ctx, s); err != nil {
			return nil, err
		}
	}
	return ready, nil
}

// lookUpSnapshots returns the scheduled snapshots that still exist.
func (x scheduler) lookUpSnapshots(
	ctx context.Context, v volumeState,
) (ready []scheduledSnapshot, unfinished []csiclient.Snapshot, err error) {
	for _, s := range v.Taken {
		r, err := x.lookUp(ctx, record.KindSnapshot, v.driver(), s.Name)
		switch {
		case err != nil:
			return nil, nil, err
		case r == nil || s.ID != "" && s.ID != r.ID:
		case r.State == string(record.Ready):
			s.ID = r.ID
			ready = append(ready, s)
		default:
			unfinished = append(unfinished, csiclient.Snapshot{ID: r.ID, Driver: r.Driver})
		}
	}
	return ready, unfinished, nil
}

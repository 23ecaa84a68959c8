package backups

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// sweepInterval is the time between two searches for stray snapshots: those of backups that no state names as kept. A kill, an older
// member, or a snapshot that was in use leaves them.
const sweepInterval = 10 * time.Minute

var keptNames = regexp.MustCompile(`^holdfast-backup-[a-z0-9-]+-[0-9a-f]{12}-last-[a-z2-7]{8}$`)

// IsKeptName reports whether a snapshot belongs to a backup, and is kept for the next one if that succeeds.
func IsKeptName(name string) bool { return keptNames.MatchString(name) }

// straySnapshots also lists the snapshot of a running backup.
func (x temporaries) straySnapshots(ctx context.Context) (stray []volumeapi.Record, all view, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	inventory, err := x.csi.Admin().Records(ctx)
	if err != nil {
		return nil, all, err
	}
	if all, err = x.view(ctx); err != nil {
		return nil, all, err
	}
	kept := map[string]bool{}
	for _, v := range all.volumes {
		for _, h := range v.History {
			kept[h.Kept.ID] = true
		}
	}
	stray = slices.DeleteFunc(inventory.Records, func(r volumeapi.Record) bool {
		return r.Kind != record.KindSnapshot || !IsKeptName(r.Name) || kept[r.ID]
	})
	return stray, all, volumeapi.Incomplete(inventory.Problems)
}

// deleteSnapshot leaves a snapshot to a later sweep while a rollback, a copy or the web page uses it.
func (x temporaries) deleteSnapshot(ctx context.Context, r volumeapi.Record) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if r.Origin != nil && r.Origin.Name != "" {
		if volume, err := x.lookUp(ctx, record.KindVolume, r.Driver, r.Origin.Name); err != nil || isRollingBackTo(volume, r.ID) {
			return err
		}
	}
	err := x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: r.ID, Driver: r.Driver})
	if errors.Is(err, fault.Busy) || errors.Is(err, fault.Precondition) || errors.Is(err, fault.Aborted) {
		return nil
	}
	return err
}

// freeSnapshots deletes a target's stray snapshots. The caller must have the target's lease. A failure must not stop the backups, so it is
// returned as a text for the status.
func (x temporaries) freeSnapshots(ctx context.Context, t target) (failure string) {
	stray, _, err := x.straySnapshots(ctx)
	for _, r := range stray {
		if !strings.HasPrefix(r.Name, t.keptPrefix()) {
			continue
		}
		if failed := x.deleteSnapshot(ctx, r); failed != nil {
			failure, err = r.Name+": "+errorText(failed), errors.Join(err, failed)
		}
	}
	if err != nil {
		x.Log.Warn("could not delete the snapshots of earlier backups; will retry", "target", t.Name, logging.KeyError, err)
	}
	return failure
}

// sweepDue is false once a cluster without targets is known to have no stray snapshot.
func (m *machine) sweepDue(v view) bool {
	m.sweeping.Lock()
	defer m.sweeping.Unlock()
	m.noStrays = m.noStrays && len(v.targets) == 0
	return !m.noStrays && time.Since(m.swept) >= sweepInterval
}

// sweepSnapshots deletes the stray snapshots of all targets, also of removed ones.
func (x temporaries) sweepSnapshots(ctx context.Context) error {
	stray, all, err := x.straySnapshots(ctx)
	x.sweeping.Lock()
	x.swept, x.noStrays = time.Now(), err == nil && len(stray)+len(all.targets) == 0
	x.sweeping.Unlock()
	for _, t := range all.targets {
		others := slices.DeleteFunc(slices.Clone(stray), func(r volumeapi.Record) bool { return strings.HasPrefix(r.Name, t.keptPrefix()) })
		if state := all.states[t.Name]; state.Running == nil && (len(others) < len(stray) || state.SnapshotError != "") {
			err = errors.Join(err, x.hold(ctx, targetKey(t.Name), nil, func(ctx context.Context) error {
				failure := x.freeSnapshots(ctx, t)
				return x.editTarget(ctx, t.Name, func(s *targetState) { s.SnapshotError = failure })
			}))
		}
		stray = others
	}
	for _, r := range stray {
		err = errors.Join(err, x.deleteSnapshot(ctx, r))
	}
	return err
}

package backups

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/snapdiff"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
)

// The snapshot of a volume's last good backup on a target is kept, so that the next backup can ask Ceph what has changed. It may be deleted
// at any time, also during that backup, which then reads all files.

// keptSnapshot is such a snapshot. sweepSnapshots deletes a snapshot that lacks this record.
type keptSnapshot struct {
	Name   string `json:"name,omitempty"`
	ID     string `json:"id,omitempty"`
	Volume string `json:"volume,omitempty"` // the volume's ID, which a rollback changes
	// Scheduled is set if the volume's rule had this target.
	Scheduled bool `json:"scheduled,omitempty"`
	// Released is the reason why the snapshot was deleted. The other fields are then empty.
	Released string `json:"released,omitempty"`
}

func (t target) keptPrefix() string { return t.scratchName() + "-last-" }

// snapshotName returns the name for the snapshot of a volume's next backup. That of a raw volume is not kept.
func (t target) snapshotName(r *volumeapi.Record) string {
	if r.Block {
		return t.scratchName()
	}
	return t.keptPrefix() + strings.ToLower(rand.Text()[:8])
}

// changesSince compares the kept snapshot with a new one.
func (x temporaries) changesSince(kept keptSnapshot, r *volumeapi.Record, snapshot string, progress func(backup.Progress)) changes.Source {
	return func(ctx context.Context) (changes.Set, error) {
		switch {
		case kept.ID == "":
			return changes.Set{}, errors.New(cmp.Or(kept.Released, changes.NotKept))
		case kept.Volume != r.ID:
			return changes.Set{}, errors.New(changes.RolledBack)
		}
		since, err := x.lookUp(ctx, record.KindSnapshot, r.Driver, kept.ID) // a user may have reused its name
		if err != nil || since == nil {
			return changes.Set{}, cmp.Or(err, errors.New(changes.Deleted))
		}
		done, stop := reportComparison(progress)
		defer stop()
		set, err := snapdiff.Cluster{Records: x.ceph, Data: x.ceph}.Compare(ctx, snapdiff.Request{
			Driver: r.Driver, Volume: r.ID, Since: kept.Name, Snapshot: snapshot, Progress: done,
		})
		if err != nil {
			err = fmt.Errorf("the changes are unknown: %w", err)
		}
		set.Since = kept.ID
		return set, err
	}
}

// reportComparison reports a counter every second until stop returns.
func reportComparison(progress func(backup.Progress)) (done *atomic.Int64, stop func()) {
	done = &atomic.Int64{}
	stopping := make(chan struct{})
	var reporter sync.WaitGroup
	reporter.Go(func() {
		for {
			progress(backup.Progress{Step: backup.Comparing, Done: storage.Bytes(done.Load())})
			select {
			case <-stopping:
				return
			case <-time.After(time.Second):
			}
		}
	})
	return done, func() { close(stopping); reporter.Wait() }
}

// isRollingBackTo reports whether an unfinished rollback needs a snapshot. The volume may be nil.
func isRollingBackTo(volume *volumeapi.Record, snapshot string) bool {
	return volume != nil && volume.RollbackTo == snapshot
}

// whyRelease returns "" while a kept snapshot is useful. r is nil if the volume was deleted.
func (v volumeState) whyRelease(t target, r *volumeapi.Record, poolFull bool, now time.Time) string {
	h, scheduled := v.History[t.Name], v.isScheduledTo(t)
	switch {
	case h.Kept.ID == "" || isRollingBackTo(r, h.Kept.ID):
		return ""
	case r == nil:
		return changes.Deleted
	case r.ID != h.Kept.Volume:
		return changes.RolledBack
	case poolFull:
		return changes.PoolFull
	case !scheduled && h.Kept.Scheduled:
		return changes.RuleGone
	case (!scheduled || v.Target != t.Name) && now.Sub(h.Last) > changes.UnscheduledAge: // an exchanged disk may never return
		return changes.TooOld
	}
	return ""
}

func (v volumeState) keepsSnapshots() bool {
	for _, h := range v.History {
		if h.Kept.ID != "" {
			return true
		}
	}
	return false
}

// releaseKept deletes those of a volume's kept snapshots that are useless or in the way. r is nil if the volume was deleted.
func (x temporaries) releaseKept(ctx context.Context, all view, v volumeState, r *volumeapi.Record) (err error) {
	if !v.keepsSnapshots() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	var full bool
	if r != nil {
		full, err = snapdiff.IsFull(ctx, x.ceph, r.Context, r.Parameters)
	}
	for target, h := range v.History {
		why := v.whyRelease(all.target(target), r, full, x.Now())
		if why == "" {
			continue
		}
		if failed := x.csi.DeleteSnapshot(ctx, csiclient.Snapshot{ID: h.Kept.ID, Driver: v.driver()}); failed != nil {
			err = errors.Join(err, failed)
			continue
		}
		x.Log.Info("deleted the snapshot of the last backup", logging.KeyName, v.Name, "target", target, "reason", why)
		err = errors.Join(err, x.editVolume(ctx, v, func(v *volumeState) {
			if v.History[target].Kept.ID == h.Kept.ID {
				v.record(target, func(h *history) { h.Kept = keptSnapshot{Released: why} })
			}
		}))
	}
	return err
}

// deletePrevious deletes the kept snapshot that a new backup replaces. freeSnapshots would do that only after the target's last volume.
func (x temporaries) deletePrevious(ctx context.Context, previous keptSnapshot, v volumeState) error {
	if previous.ID == "" {
		return nil
	}
	return x.deleteSnapshot(ctx, volumeapi.Record{ID: previous.ID, Driver: v.driver(), Origin: &volumeapi.Origin{Name: v.Name}})
}

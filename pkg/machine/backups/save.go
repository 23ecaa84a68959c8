package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/bucket"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// turn is one volume's part in a batch.
type turn struct {
	volume volumeState
	// isLarge is set if the volume needs a batch of its own.
	isLarge bool
	stored  *backup.Stored // nil if the volume has not reached the repository
	taken   snapshotUse
	result  backup.Result
	err     error
}

// conclude records the outcome of a volume's backup. An interruption is not a failure, because the backup is still due.
func (x saver) conclude(ctx context.Context, t target, one *turn) error {
	v, result, taken, err := one.volume, &one.result, one.taken, one.err
	if result.ID == "" && ctx.Err() != nil {
		return cmp.Or(err, ctx.Err())
	}
	ending := context.WithoutCancel(ctx)
	if result.ID != "" {
		if failed := x.temporaries.deletePrevious(ending, taken.previous, v); failed != nil {
			result.Warnings = append(result.Warnings, "the snapshot of the previous backup could not be deleted yet: "+errorText(failed))
		}
	}
	recorded := x.editVolume(ending, v, func(v *volumeState) {
		v.record(t.Name, func(h *history) {
			if result.ID != "" {
				h.Last, h.Ran, h.Formatted = result.Time, time.Time{}, !taken.blank
				if taken.isCopy {
					h.Ran = x.Now().UTC()
				}
				h.Kept, h.ReadAll = taken.kept, result.ReadAll
				h.Kept.Scheduled = h.Kept.ID != "" && v.isScheduledTo(t)
				h.Emptied, h.Wiped, h.Warning = result.Emptied, result.Wiped, strings.Join(result.Warnings, "; ")
			}
			h.Error, h.Failed, h.Damaged = "", (time.Time{}), errors.Is(err, restic.ErrDamaged)
			if err != nil && ctx.Err() == nil {
				h.Error, h.Failed = errorText(err), x.Now().UTC()
			}
		})
	})
	if err != nil {
		err = fmt.Errorf("back up %s: %w", v.subject(), err)
	} else {
		x.Log.Info("backed up a volume", logging.KeyName, v.Name, "target", t.Name, "backup", result.ShortID(), "added", result.Added)
	}
	return errors.Join(err, recorded)
}

// collect takes a volume's outcome from its committed batch.
func (x saver) collect(ctx context.Context, t target, one *turn) {
	if one.stored != nil {
		var err error
		one.result, err = one.stored.Result()
		one.err = errors.Join(err, one.err)
	}
	if one.result.ReadAll == changes.NotKept && one.taken.kept.Released != "" {
		one.result.ReadAll = one.taken.kept.Released
	}
	if errors.Is(one.err, restic.ErrNoSpace) {
		x.Log.Warn("a backup target is full", "target", t.Name, logging.KeyError, one.err)
		one.err = fault.New(fault.Exhausted, "target %s is out of space: enlarge it, or delete backups with `%s`", t.Name,
			x.Command("backup", "delete"))
	}
	one.err = x.repositories.reportDamage(ctx, t.Name, one.err)
}

func (s *targetState) recordBackup(result backup.Result, err error, now time.Time) {
	s.NeedsPrune = s.NeedsPrune || result.Removed > 0 || errors.Is(err, fault.Exhausted) // a failed backup leaves data that nothing refers to
	if result.ID != "" {
		s.AppendOnly = result.AppendOnly
	}
	if result.Damage != nil && !s.Damaged { // recording it again would postpone the next test
		s.recordTest(result.Damage, 0, now, now)
	}
}

// snapshotUse describes the snapshot that a backup has read.
type snapshotUse struct {
	blank          bool // it has no file system
	isCopy         bool
	kept, previous keptSnapshot
}

// store sends a volume to a batch. No other turn may have the worker's number meanwhile.
func (r round) store(ctx context.Context, batch *backup.Batch, one *turn, worker int) error {
	x, t, v, taken := r.saver, r.target, one.volume, &one.taken
	found, err := x.findProtectable(ctx, v.Name, v.Type)
	if err != nil {
		return err
	}
	if v.ID != found.lineage {
		return fault.New(fault.NotFound, "it was deleted")
	}
	targets, _ := x.targets(ctx) // without them, the backup only lacks the ID of the rule's repository
	request := backup.Request{
		Backup: backup.Backup{Scheduled: r.isScheduled, Volume: x.describeVolume(found, v, targets)},
		Policy: func() backup.Policy { return x.currentPolicy(ctx, t, v) },
	}
	if v.isBucket() {
		return x.storeBucket(ctx, batch, one, found.bucket, request)
	}
	volume, scratch := found.volume, t.scratchOf(worker)
	if err := x.temporaries.removeScratchVolume(ctx, scratch); err != nil {
		return err
	}
	request.Backup.Volume.Share = x.shareOf(ctx, volume)
	snapshot, name, err := x.snapshotToSave(ctx, t, v, volume, &request.Backup)
	taken.isCopy = isStandby(volume)
	if err != nil {
		return err
	}
	formatted := slices.ContainsFunc(slices.Collect(maps.Values(v.History)), func(h history) bool { return h.Formatted })
	return x.temporaries.withMountPoint(ctx, func(m mountPoint) (err error) {
		if taken.blank, err = x.temporaries.mountScratch(ctx, scratch, volume, snapshot, m, !formatted); err != nil {
			return err
		}
		request.Source = m.path()
		if !volume.Block {
			request.Source, request.Backup.Volume.Filesystem = m.dir, backup.FilesystemOf(m.path())
		}
		saving, advance, stop := x.watchProgress(ctx, v.Name)
		defer stop()
		request.Progress = advance
		if !volume.Block && !taken.blank {
			taken.previous = v.History[t.Name].Kept
			if isStandby(volume) { // its snapshots belong to the mirror
				taken.kept = keptSnapshot{Released: "the volume is a standby copy"}
			} else {
				taken.kept, request.Snapshot = keptSnapshot{Name: name, ID: snapshot.ID, Volume: volume.ID}, snapshot.ID
				request.Changes = x.temporaries.changesSince(taken.previous, volume, name, request.Progress)
			}
		}
		one.stored = new(batch.Store(saving, request))
		return nil
	})
}

// snapshotToSave sets the time of the backup. A standby copy runs no commands, because no program uses it. Its backup has the time of its
// data, and the schedule saves that data once, so that repetitions do not expire the older backups.
func (x saver) snapshotToSave(
	ctx context.Context, t target, v volumeState, r *volumeapi.Record, b *backup.Backup,
) (snapshot csiclient.Snapshot, name string, err error) {
	if isStandby(r) {
		snapshot, b.Time, err = x.newestCopy(ctx, r)
		if b.Time = v.local(b.Time).Truncate(time.Second); err == nil && b.Scheduled && b.Time.Equal(v.History[t.Name].Last) {
			err = fault.New(fault.Precondition, "the standby copy has not been updated since its last backup: see `%s`",
				x.Command("mirror", "status"))
		}
		return snapshot, "", err
	}
	err = x.hooks.betweenCommands(ctx, v, func() (err error) {
		x.say("%s: taking a snapshot", v.Name)
		b.Time = v.local(x.Now()).Truncate(time.Second)
		snapshot, name, err = x.temporaries.takeSnapshot(ctx, t, r)
		return err
	})
	return snapshot, name, err
}

func (m *machine) describeVolume(p protectable, v volumeState, targets []target) backup.Volume {
	volume := backup.Volume{
		Cluster: m.FSID, Lineage: v.ID, Name: p.name, Type: v.Type, Bytes: p.bucket.Bytes, Parameters: bucket.Parameters(p.bucket.Quota),
		Snapshots: v.Snapshots, Backups: v.Backups, Options: v.Options, Target: backup.RuleTarget{Name: v.Target},
		Commands: v.Commands.Machine != "" || v.CommandsLost,
	}
	if r := p.volume; r != nil {
		volume.Bytes, volume.Raw, volume.Parameters = r.Bytes, r.Block, r.Parameters
		if m.PeerOf != nil {
			volume.Mirror = cmp.Or(m.PeerOf(r.Driver, r.Name), v.LostMirror)
		}
	}
	if i := slices.IndexFunc(targets, func(t target) bool { return t.Name == v.Target }); i >= 0 {
		volume.Target.Repository = targets[i].Repository
	}
	return volume
}

// shareOf only logs a failure, because the files matter more than the settings of their share.
func (x saver) shareOf(ctx context.Context, r *volumeapi.Record) *share.Description {
	if x.DescribeShare == nil || r.Driver != storage.CephFS {
		return nil
	}
	d, err := x.DescribeShare(ctx, r.ID)
	if err != nil {
		x.Log.Warn("the backup will lack the settings of the volume's share", logging.KeyVolume, r.Name, logging.KeyError, err)
	}
	return d
}

// currentPolicy keeps all backups if the state cannot be read.
func (x saver) currentPolicy(ctx context.Context, t target, v volumeState) backup.Policy {
	state, err := load[targetState](ctx, x.store, targetKey(t.Name))
	policy := backup.Policy{Damaged: err != nil || state.Damaged}
	if now, err := load[volumeState](ctx, x.store, v.key()); err == nil && now.ID == v.ID && now.isScheduledTo(t) {
		policy.Keep = now.Backups
	}
	return policy
}

var errStalled = fault.New(fault.Unavailable, "no progress for at least %s", stallTimeout)

// watchProgress returns a context that is cancelled if the progress that is passed to advance stays the same for too long.
func (x saver) watchProgress(ctx context.Context, subject string) (work context.Context, advance func(backup.Progress), stop func()) {
	work, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(stallTimeout, func() { cancel(errStalled) })
	var last backup.Progress
	advance = func(p backup.Progress) {
		if p.Step == backup.Checking || p.Step == backup.Comparing {
			timer.Reset(maintenanceTimeout)
		} else if p != last {
			timer.Reset(stallTimeout)
		}
		last = p
		x.say("%s: %s", subject, p)
	}
	return work, advance, func() { timer.Stop(); cancel(nil) }
}

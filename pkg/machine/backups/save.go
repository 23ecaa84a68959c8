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
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/changes"
	"github.com/holdfast-storage/holdfast/pkg/share"
)

// backUp backs up a volume, and records the outcome. An interruption is not a failure, because the backup is still due.
func (x saver) backUp(ctx context.Context, t target, v volumeState, scheduled bool) (result backup.Result, err error) {
	var taken snapshotUse
	var free *storage.Bytes
	err = x.repositories.useHeld(ctx, t, func(repo restic.Repository) (err error) {
		result, taken, err = x.save(ctx, t, repo, v, scheduled)
		free = freeSpace(t.Location)
		if errors.Is(err, restic.ErrNoSpace) {
			x.Log.Warn("a backup target is full", "target", t.Name, logging.KeyError, err)
			return fault.New(fault.Exhausted, "target %s is out of space: enlarge it, or delete backups with `%s`", t.Name,
				x.Command("backup", "delete"))
		}
		return err
	})
	if result.ID == "" && ctx.Err() != nil {
		return result, err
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
	recorded = errors.Join(recorded, x.editTarget(ending, t.Name, func(s *targetState) {
		s.recordBackup(result, err, x.Now().UTC())
		s.Free = cmp.Or(free, s.Free)
		if result.ID != "" { // after a failure, the disk may not be mounted
			s.OnSystemDisk = x.isOnSystemDisk(t.Location)
		}
	}))
	if err != nil {
		err = fmt.Errorf("back up volume %s: %w", v.Name, err)
	} else {
		x.Log.Info("backed up a volume", logging.KeyName, v.Name, "target", t.Name, "backup", result.ShortID(), "added", result.Added)
	}
	return result, errors.Join(err, recorded)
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

func (x saver) save(
	ctx context.Context, t target, repo restic.Repository, v volumeState, scheduled bool,
) (result backup.Result, taken snapshotUse, err error) {
	r, err := x.findVolume(ctx, v.Name, v.Type)
	if err != nil {
		return result, taken, err
	}
	if v.ID != lineageOf(r) {
		return result, taken, fault.New(fault.NotFound, "the volume was deleted")
	}
	if err := errors.Join(x.temporaries.removeScratch(ctx, t), x.recordRunningVolume(ctx, t, v)); err != nil {
		return result, taken, err
	}
	all, _ := x.refresh(ctx) // without it, the backup only lacks the ID of the rule's repository
	request := backup.Request{
		Backup: backup.Backup{Scheduled: scheduled, Volume: x.describeVolume(r, v, all.targets)},
		Policy: func() backup.Policy { return x.currentPolicy(ctx, t, v) },
	}
	request.Backup.Volume.Share = x.shareOf(ctx, r)
	snapshot, name, err := x.snapshotToSave(ctx, t, v, r, &request.Backup)
	taken.isCopy = isStandby(r)
	if err != nil {
		return result, taken, err
	}
	formatted := slices.ContainsFunc(slices.Collect(maps.Values(v.History)), func(h history) bool { return h.Formatted })
	err = x.temporaries.withMountPoint(ctx, func(m mountPoint) (err error) {
		if taken.blank, err = x.temporaries.mountScratch(ctx, t, r, snapshot, m, !formatted); err != nil {
			return err
		}
		request.Source = m.path()
		if !r.Block {
			request.Source, request.Backup.Volume.Filesystem = m.dir, backup.FilesystemOf(m.path())
		}
		saving, advance, stop := watchProgress(ctx)
		defer stop()
		request.Progress = func(p backup.Progress) {
			advance(p)
			x.say("%s: %s", v.Name, p)
		}
		if !r.Block && !taken.blank {
			taken.kept, taken.previous = keptSnapshot{Released: x.temporaries.whyNoIndex(ctx)}, v.History[t.Name].Kept
			if isStandby(r) { // its snapshots belong to the mirror
				taken.kept.Released = "the volume is a standby copy"
			}
			if taken.kept.Released == "" {
				taken.kept, request.Snapshot = keptSnapshot{Name: name, ID: snapshot.ID, Volume: r.ID}, snapshot.ID
				request.Changes = x.temporaries.changesSince(taken.previous, r, name, request.Progress)
			}
		}
		result, err = backup.Save(saving, repo, request)
		if result.ReadAll == changes.NotKept && taken.kept.Released != "" {
			result.ReadAll = taken.kept.Released
		}
		return err
	})
	return result, taken, err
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

func (x saver) recordRunningVolume(ctx context.Context, t target, v volumeState) error {
	return x.editTarget(ctx, t.Name, func(s *targetState) {
		if s.Running != nil {
			s.Running.Volume = v.key()
		}
	})
}

func (m *machine) describeVolume(r *volumeapi.Record, v volumeState, targets []target) backup.Volume {
	volume := backup.Volume{
		Cluster: m.FSID, Lineage: v.ID, Name: r.Name, Type: v.Type, Bytes: r.Bytes, Raw: r.Block, Parameters: r.Parameters,
		Snapshots: v.Snapshots, Backups: v.Backups, Options: v.Options, Target: backup.RuleTarget{Name: v.Target},
		Commands: v.Commands.Machine != "" || v.CommandsLost,
	}
	if m.PeerOf != nil {
		volume.Mirror = m.PeerOf(r.Driver, r.Name)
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

// watchProgress returns a context that is cancelled if the progress that is passed to advance stays the same for too long.
func watchProgress(ctx context.Context) (work context.Context, advance func(backup.Progress), stop func()) {
	work, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(stallTimeout, func() { cancel(fault.New(fault.Unavailable, "no progress for at least %s", stallTimeout)) })
	var last backup.Progress
	advance = func(p backup.Progress) {
		if p.Step == backup.Checking || p.Step == backup.Comparing {
			timer.Reset(maintenanceTimeout)
		} else if p != last {
			timer.Reset(stallTimeout)
		}
		last = p
	}
	return work, advance, func() { timer.Stop(); cancel(nil) }
}

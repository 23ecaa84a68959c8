package protect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/backup"
	"github.com/holdfast-storage/holdfast/pkg/internal/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/restic"
	"github.com/holdfast-storage/holdfast/pkg/internal/retention"
	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

const (
	testInterval       = 7 * 24 * time.Hour
	failedTestInterval = 24 * time.Hour
	pruneInterval      = 24 * time.Hour
	// A target that hangs must not keep its lease for ever. Prune and check report no progress, so they get a limit for their whole time.
	stallTimeout       = time.Hour
	maintenanceTimeout = 24 * time.Hour
)

// elapsed reports whether an interval has passed since a time, or the clock has jumped back.
func elapsed(since, now time.Time, interval time.Duration) bool {
	return now.Sub(since) >= interval || retention.InFuture(since, now)
}

func (v volumeState) backupDue(now time.Time) bool {
	h := v.History[v.Target]
	return v.Restoring == nil && (v.Backups.Due(h.Last, v.local(now)) || h.Error != "") && elapsed(h.Failed, now, retryAfter)
}

// testDue is also true for a volume's first backup, so that a mistake shows at once.
func (v view) testDue(name string, now time.Time) bool {
	state, backedUp, untested := v.states[name], false, false
	for _, s := range v.scheduledTo(name) {
		h := s.History[name]
		backedUp, untested = backedUp || !h.Last.IsZero(), untested || !h.Last.IsZero() && h.Tested.IsZero()
	}
	if state.TestError != "" {
		return backedUp && elapsed(state.TestTried, now, failedTestInterval)
	}
	return backedUp && (untested || elapsed(state.Tested, now, testInterval)) &&
		(state.TestTried.Equal(state.Tested) || elapsed(state.TestTried, now, retryAfter))
}

// pruneDue waits for restores, which take no lock in the repository. It leaves a damaged repository unchanged.
func (v view) pruneDue(name string, now time.Time) bool {
	state := v.states[name]
	return !v.restores() && state.NeedsPrune && !state.Damaged && elapsed(state.Pruned, now, pruneInterval)
}

func (v view) restores() bool {
	return slices.ContainsFunc(v.volumes, func(s volumeState) bool { return s.Restoring != nil && s.Restoring.Error == "" })
}

// tendTarget does a target's scheduled work. A machine that cannot reach the target only cleans up after the one that can.
func (x *session) tendTarget(ctx context.Context, t target, v view) error {
	due := func(s volumeState) bool { return s.backupDue(x.Now()) }
	hasWork := slices.ContainsFunc(v.scheduledTo(t.Name), due) || v.testDue(t.Name, x.Now()) || v.pruneDue(t.Name, x.Now())
	mayNeedCleanup := v.states[t.Name].Running != nil
	if !mayNeedCleanup && (!hasWork || !x.reaches(t)) {
		return nil
	}
	return x.holdTarget(ctx, t, nil, func(ctx context.Context) (err error) {
		if v, err = x.view(ctx); err != nil || !x.reaches(t) { // another machine may have done the work
			return err
		}
		var errs []error
		for _, s := range slices.DeleteFunc(v.scheduledTo(t.Name), func(s volumeState) bool { return !due(s) }) {
			_, err := x.backUp(ctx, t, s, true)
			errs = append(errs, err)
		}
		if v, err = x.view(ctx); err != nil {
			return err
		}
		if v.pruneDue(t.Name, x.Now()) {
			errs = append(errs, x.prune(ctx, t))
		}
		if v.testDue(t.Name, x.Now()) {
			_, err := x.test(ctx, t, backup.CheckedPercent, maintenanceTimeout)
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// holdTarget runs work under a target's lease, after cleaning up what the last holder has left.
func (x *session) holdTarget(ctx context.Context, t target, waiting func(), work func(context.Context) error) error {
	host, err := os.Hostname()
	if err != nil {
		return err
	}
	return x.hold(ctx, targetKey(t.Name), waiting, func(held context.Context) error {
		err := x.editTarget(held, t.Name, func(s *targetState) {
			if s.Running != nil {
				killed := map[string]time.Time{}
				maps.Copy(killed, s.Killed)
				killed[s.Running.Host], s.Killed = time.Now().UTC(), killed
			}
			s.Running = &run{Machine: x.Machine, Host: host}
		})
		if err == nil {
			err = x.removeScratch(held, t)
		}
		if err != nil {
			err = fmt.Errorf("clean up after an earlier backup: %w", err)
			return errors.Join(err, x.editTarget(held, t.Name, func(s *targetState) { s.CleanupError = errorText(err) }))
		}
		err = work(held)
		if held.Err() != nil && ctx.Err() == nil { // the lease is lost, and the next holder cleans up
			return err
		}
		ending := context.WithoutCancel(held)
		if failed := x.removeScratch(ending, t); failed != nil {
			return errors.Join(err, fmt.Errorf("remove the backup's temporary volume: %w", failed))
		}
		return errors.Join(err, x.editTarget(ending, t.Name, func(s *targetState) { s.Running, s.CleanupError = nil, "" }))
	})
}

// awaitTarget is holdTarget for a command, which waits for its turn.
func (x *session) awaitTarget(ctx context.Context, t target, work func(context.Context) error) error {
	if _, err := x.repository(t); err != nil {
		return err
	}
	return x.holdTarget(ctx, t, sync.OnceFunc(func() { x.say("waiting for other work on target %s", t.Name) }), work)
}

// openHeld opens a target whose lease the caller holds, and may remove the locks of runs that were killed.
func (x *session) openHeld(ctx context.Context, t target) (restic.Repository, error) {
	repo, err := x.open(ctx, t)
	if err != nil {
		return repo, err
	}
	state, err := load[targetState](ctx, x.store, targetKey(t.Name))
	repo.Abandoned = func(l restic.Lock) bool { return l.Time.Before(state.Killed[l.Hostname]) }
	return repo, err
}

// backUp backs up a volume, and records the outcome. An interruption is not a failure, because the backup is still due.
func (x *session) backUp(ctx context.Context, t target, v volumeState, scheduled bool) (backup.Result, error) {
	result, blank, err := x.save(ctx, t, v, scheduled)
	if result.ID == "" && ctx.Err() != nil {
		return result, err
	}
	ending := context.WithoutCancel(ctx)
	recorded := x.editVolume(ending, v, func(v *volumeState) {
		v.record(t.Name, func(h *history) {
			if result.ID != "" {
				h.Last, h.Formatted = result.Time, !blank
			}
			if h.Error, h.Failed = "", (time.Time{}); err != nil && ctx.Err() == nil {
				h.Error, h.Failed = errorText(err), x.Now().UTC()
			}
		})
	})
	if result.Removed > 0 || errors.Is(err, fault.Exhausted) { // a failed backup leaves data that nothing refers to
		recorded = errors.Join(recorded, x.editTarget(ending, t.Name, func(s *targetState) { s.NeedsPrune = true }))
	}
	if err != nil {
		err = fmt.Errorf("back up volume %s: %w", v.Name, err)
	} else {
		x.Log.Info("backed up a volume", obs.KeyName, v.Name, "target", t.Name, "backup", result.ShortID(), "added", result.Added)
	}
	return result, errors.Join(err, recorded)
}

func (x *session) save(ctx context.Context, t target, v volumeState, scheduled bool) (result backup.Result, blank bool, err error) {
	r, err := x.findVolume(ctx, v.Name, v.Type)
	if err != nil {
		return result, false, err
	}
	if v.ID != lineageOf(r) {
		return result, false, fault.New(fault.NotFound, "the volume was deleted")
	}
	repo, err := x.openHeld(ctx, t)
	if err != nil {
		return result, false, err
	}
	if err := errors.Join(x.removeScratch(ctx, t), x.editTarget(ctx, t.Name, func(s *targetState) {
		if s.Running != nil {
			s.Running.Volume = v.key()
		}
	})); err != nil {
		return result, false, err
	}
	_, _ = x.refresh(ctx) // only for the status
	b := backup.Backup{Time: v.local(x.Now()).Truncate(time.Second), Scheduled: scheduled, Volume: backup.Volume{
		Cluster: x.FSID, Lineage: v.ID, Backups: v.Backups, Name: r.Name, Type: v.Type, Bytes: r.Bytes, Raw: r.Block,
		Parameters: r.Parameters, Snapshots: v.Snapshots,
	}}
	b.Keep = func() retention.Rule { return x.currentRule(ctx, t, v) }
	formatted := slices.ContainsFunc(slices.Collect(maps.Values(v.History)), func(h history) bool { return h.Formatted })
	x.say("%s: taking a snapshot", v.Name)
	err = x.withMountPoint(ctx, func(m mountPoint) (err error) {
		if blank, err = x.mountScratch(ctx, t, r, m, !formatted); err != nil {
			return err
		}
		source := m.path()
		if !r.Block {
			source, b.Volume.Filesystem = m.dir, backup.FilesystemOf(m.path())
		}
		saving, advance, stop := watchProgress(ctx, stallTimeout)
		defer stop()
		result, err = backup.Save(saving, repo, b, source, func(p restic.Progress) {
			advance(p.Bytes + p.TotalBytes)
			x.say("%s: %s of %s", v.Name, p.Bytes, max(p.Bytes, p.TotalBytes))
		})
		return err
	})
	return result, blank, err
}

// currentRule returns the rule by which a volume's backups expire now. Nothing expires on a damaged target, because new backups may share
// the damaged data while older ones are intact.
func (x *session) currentRule(ctx context.Context, t target, v volumeState) retention.Rule {
	if state, err := load[targetState](ctx, x.store, targetKey(t.Name)); err != nil || state.Damaged {
		return retention.Rule{}
	}
	if now, err := load[volumeState](ctx, x.store, v.key()); err == nil && now.ID == v.ID && now.Target == t.Name {
		return now.Backups
	}
	return retention.Rule{}
}

// watchProgress returns a context that is cancelled if the number passed to advance has not changed within the timeout.
func watchProgress(ctx context.Context, timeout time.Duration) (work context.Context, advance func(storage.Bytes), stop func()) {
	work, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(fault.New(fault.Unavailable, "no progress for %s", timeout)) })
	var last storage.Bytes
	advance = func(done storage.Bytes) {
		if done != last {
			last = done
			timer.Reset(timeout)
		}
	}
	return work, advance, func() { timer.Stop(); cancel(nil) }
}

func (x *session) prune(ctx context.Context, t target) error {
	repo, err := x.openHeld(ctx, t)
	if err == nil {
		x.say("freeing the space of deleted backups")
		pruning, cancel := context.WithTimeout(ctx, maintenanceTimeout)
		defer cancel()
		err = repo.Prune(pruning)
	}
	return errors.Join(err, x.editTarget(ctx, t.Name, func(s *targetState) {
		s.Pruned, s.NeedsPrune, s.PruneError = x.Now().UTC(), err != nil, errorText(err)
	}))
}

// runByHand backs up one volume, or all that have a rule for backups.
func (x *session) runByHand(ctx context.Context, request backupapi.RunRequest) (saved []backupapi.Saved, err error) {
	volumes, err := x.volumesToRun(ctx, request)
	if err != nil {
		return nil, err
	}
	defer x.wakeUp() // for the first test
	for _, v := range volumes {
		t, failed := x.findTarget(ctx, cmp.Or(request.Target, v.Target))
		if failed == nil {
			failed = x.awaitTarget(ctx, t, func(ctx context.Context) error {
				state, err := load[targetState](ctx, x.store, targetKey(t.Name))
				if err != nil {
					return err
				}
				result, err := x.backUp(ctx, t, v, false)
				if result.ID != "" {
					saved = append(saved, backupapi.Saved{Result: result, Target: t.Name, TargetDamaged: state.Damaged})
				}
				if err != nil || state.PruneError == "" {
					return err
				}
				return x.editTarget(ctx, t.Name, func(s *targetState) { s.Pruned = time.Time{} }) // the user may have fixed the cause
			})
		}
		err = errors.Join(err, failed)
	}
	return saved, err
}

func (x *session) volumesToRun(ctx context.Context, request backupapi.RunRequest) (list []volumeState, err error) {
	if request.Volume == "" {
		all, err := x.view(ctx)
		if list = slices.DeleteFunc(all.volumes, func(v volumeState) bool { return v.Backups.IsZero() }); err == nil && len(list) == 0 {
			err = fault.New(fault.NotFound, "no volume has a rule for backups: name a volume, or see `%s`", x.Command("volume", "protect", "--help"))
		}
		return list, err
	}
	r, err := x.findVolume(ctx, request.Volume, request.Type)
	if err != nil {
		return nil, err
	}
	err = x.updateVolume(ctx, backup.TypeOf(r.Driver), r.Name, func(v *volumeState) error {
		err := v.claim(r)
		list = []volumeState{*v}
		return err
	})
	return list, err
}

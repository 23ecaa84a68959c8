package backups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/backup/schedule"
)

const (
	pruneInterval = 24 * time.Hour
	// A target that hangs must not keep its lease for ever. Prune and check report no progress, so they get a limit for their whole time.
	stallTimeout       = time.Hour
	maintenanceTimeout = 24 * time.Hour
)

// on describes the volume's backups on a target.
func (v volumeState) on(target string) schedule.Volume {
	h := v.History[target]
	s := schedule.Volume{
		Name: v.key(), Rule: v.Backups, At: v.Options.At, Offset: v.Offset, IsPaused: v.Restoring != nil,
		Since: v.BackupsSince, Last: h.lastRun(), Counted: h.lastRun(), IsTested: !h.Tested.IsZero(),
	}
	if h.Error != "" {
		s.Failure = &retention.Failure{Time: h.Failed, IsSlow: h.Damaged}
	}
	return s
}

// due returns a target's scheduled work.
func (v view) due(name string, now time.Time) schedule.Work {
	stored := v.states[name]
	state := schedule.State{Tested: stored.Tested}
	if stored.TestError != "" || !stored.TestTried.Equal(stored.Tested) { // without an error, the target did not open
		state.TestFailure = &retention.Failure{Time: stored.TestTried, IsSlow: stored.TestError != ""}
	}
	for _, s := range v.scheduledTo(name) {
		state.Volumes = append(state.Volumes, s.on(name))
	}
	return schedule.Next(state, now)
}

// pruneDue waits for restores, which take no lock in the repository. It leaves a damaged repository unchanged.
func (v view) pruneDue(name string, now time.Time) bool {
	state := v.states[name]
	return !v.restores() && state.NeedsPrune && !state.Damaged && !state.AppendOnly && retention.Elapsed(state.Pruned, now, pruneInterval)
}

func (v view) restores() bool {
	return slices.ContainsFunc(v.volumes, func(s volumeState) bool { return s.Restoring != nil && s.Restoring.Error == "" })
}

// tendTarget does a target's scheduled work. A machine that cannot reach the target only cleans up after the one that can.
func (x saver) tendTarget(ctx context.Context, t target, v view) error {
	x.repositories.reopen(ctx, t, v.states[t.Name])
	orphaned := v.states[t.Name].Running != nil // if this machine gets the lease
	due := func(s volumeState) bool { return s.on(t.Name).IsDue(x.Now()) && x.shouldRun(ctx, t, s, orphaned) }
	hasWork := slices.ContainsFunc(v.scheduledTo(t.Name), due) || v.due(t.Name, x.Now()).Test || v.pruneDue(t.Name, x.Now())
	canWork := hasWork && x.reaches(t) && (!t.Removable || x.usb.MayBeConnected(ctx, t.Location) && x.repositories.isConnected(ctx, t))
	if !orphaned && !canWork {
		return nil
	}
	return x.repositories.holdTarget(ctx, t, nil, func(ctx context.Context) (err error) {
		if v, err = x.view(ctx); err != nil || !x.reaches(t) || t.Removable && !canWork { // another machine may have done the work
			return err
		}
		var waiting []volumeState
		for _, key := range v.due(t.Name, x.Now()).Backups {
			if s := v.volumes[slices.IndexFunc(v.volumes, func(s volumeState) bool { return s.key() == key })]; due(s) {
				waiting = append(waiting, s)
			}
		}
		_, err = round{x, t, true, func(s volumeState) bool { return s.isScheduledTo(t) && due(s) }}.run(ctx, waiting)
		errs := []error{err}
		if v, err = x.view(ctx); err != nil {
			return err
		}
		if len(waiting) > 0 && v.states[t.Name].OpenError != "" { // each further step would wait for it again
			return errs[0]
		}
		if v.pruneDue(t.Name, x.Now()) {
			errs = append(errs, x.repositories.prune(ctx, t))
		}
		if v.due(t.Name, x.Now()).Test {
			_, err := x.test(ctx, t, false, maintenanceTimeout)
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// headStart is how long the other machines leave a backup to the one that has mounted the volume, because only that one can sync it first.
const headStart = 10 * time.Minute

// shouldRun reports whether this machine should make a backup that is due. A volume with commands is backed up only where they are.
func (x saver) shouldRun(ctx context.Context, t target, v volumeState, orphaned bool) bool {
	if v.Commands.Machine != "" {
		return v.Commands.Machine == x.Machine
	}
	if v.isBucket() {
		return x.Gateway().IsOn()
	}
	h := v.History[t.Name]
	isOverdue := retention.Elapsed(h.lastRun(), x.Now(), headStart) && v.on(t.Name).IsDue(x.Now().Add(-headStart))
	if t.Machine != "" || orphaned || h.Last.IsZero() || isOverdue {
		return true
	}
	r, err := x.lookUp(ctx, record.KindVolume, v.driver(), v.Name)
	if err != nil || r == nil || r.Block || r.Tenure == nil {
		return true
	}
	node, err := x.csi.NodeID(ctx)
	return err != nil || node == r.Tenure.Node
}

// holdTarget runs work under a target's lease, after cleaning up what the last holder has left.
func (x repositories) holdTarget(ctx context.Context, t target, waiting func(), work func(context.Context) error) error {
	host, err := restic.HostInLocks(x.hostForLocks())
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
			err = x.temporaries.removeScratch(held, t)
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
		if failed := x.temporaries.removeScratch(ending, t); failed != nil {
			return errors.Join(err, fmt.Errorf("remove the backup's temporary volume: %w", failed))
		}
		failure := x.temporaries.freeSnapshots(ending, t)
		return errors.Join(err, x.editTarget(ending, t.Name, func(s *targetState) {
			s.Running, s.CleanupError, s.SnapshotError = nil, "", failure
		}))
	})
}

// awaitTarget is holdTarget for a command, which waits for its turn.
func (x repositories) awaitTarget(ctx context.Context, t target, work func(context.Context) error) error {
	if _, err := x.repository(t); err != nil {
		return err
	}
	if t.Removable && !x.isConnected(ctx, t) { // nothing has failed, so nothing is recorded
		return fmt.Errorf("backup target %s: %w", t.Name, t.errNotConnected())
	}
	return x.holdTarget(ctx, t, sync.OnceFunc(func() { x.say("waiting for other work on target %s", t.Name) }), work)
}

// prune leaves the work for the next day if another program uses the repository.
func (x repositories) prune(ctx context.Context, t target) error {
	var ran bool
	err := x.useHeld(ctx, t, func(repo restic.Repository) (err error) {
		x.say("freeing the space of deleted backups")
		pruning, cancel := context.WithTimeout(ctx, maintenanceTimeout)
		defer cancel()
		if ran, err = backup.Prune(pruning, repo); !ran {
			x.say("another restic uses the repository, so the space is freed later")
		}
		return err
	})
	return errors.Join(err, x.editTarget(ctx, t.Name, func(s *targetState) {
		s.Pruned, s.NeedsPrune, s.PruneError = x.Now().UTC(), err != nil || !ran, errorText(err)
	}))
}

// reload returns a volume's present state, because its rule may change while it waits for hours. If the volume was deleted, the result
// has no rules.
func (x *access) reload(ctx context.Context, known volumeState) (volumeState, error) {
	now, err := load[volumeState](ctx, x.store, known.key())
	if err != nil || now.ID != known.ID {
		return volumeState{Name: known.Name, Type: known.Type, ID: known.ID}, err
	}
	return now, nil
}

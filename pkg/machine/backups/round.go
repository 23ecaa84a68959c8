package backups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-storage/holdfast/csi/record"
	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/restic"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/sizing"
)

// A round backs up the volumes of one target in batches; see backup.Batch.
const (
	// A batch takes no more volumes after these limits, because none of its backups counts before its end.
	batchSize, batchTime = 25, 2 * time.Minute
	// smallVolume is the size up to which volumes share a batch.
	smallVolume = 16 * storage.GiB
	// Each worker runs a restic, which keeps the repository's index in memory.
	maxWorkers, memoryPerWorker = 4, 2 * storage.GiB
)

// round runs under the target's lease.
type round struct {
	saver

	target      target
	isScheduled bool
	// isWanted gets a volume's present state when its turn comes, which may be hours after the start of the round.
	isWanted func(volumeState) bool
}

// run returns the turns of the volumes that were wanted. If the target does not open, all remaining ones fail at once.
func (r round) run(ctx context.Context, waiting []volumeState) (all []*turn, err error) {
	for len(waiting) > 0 && ctx.Err() == nil {
		var turns []*turn
		var free *storage.Bytes
		unopened := r.repositories.useHeld(ctx, r.target, func(repo restic.Repository) error {
			listing, cancel := context.WithTimeoutCause(ctx, stallTimeout, errStalled)
			defer cancel()
			batch, err := backup.Begin(listing, repo)
			if err == nil {
				turns, waiting = r.runBatch(ctx, batch, waiting)
				free = freeSpace(r.target.Location)
			}
			return err
		})
		for ; unopened != nil && len(waiting) > 0; waiting = waiting[1:] {
			if one := r.begin(ctx, waiting[0]); one != nil {
				one.err, turns = unopened, append(turns, one)
			}
		}
		all, err = append(all, turns...), errors.Join(err, r.record(ctx, turns, free))
	}
	return all, cmp.Or(err, ctx.Err())
}

func (r round) runBatch(ctx context.Context, batch *backup.Batch, waiting []volumeState) (turns []*turn, rest []volumeState) {
	memory, _ := sizing.TotalMemory("/") // without it, there is one worker
	var running []string
	turns, rest = fillBatch(waiting, int(min(max(memory/memoryPerWorker, 1), maxWorkers)), func(v volumeState) *turn {
		return r.begin(ctx, v)
	}, func(one *turn, worker int) func() bool {
		running = append(running, one.volume.key())
		one.err = cmp.Or(one.err, r.recordRunning(ctx, running))
		return func() bool {
			if one.err == nil {
				one.err = r.store(ctx, batch, one, worker)
			}
			return ctx.Err() == nil && (one.stored == nil || one.stored.Err() == nil)
		}
	})
	subject := "target " + r.target.Name
	if len(turns) == 1 {
		subject = turns[0].volume.Name
	}
	committing, advance, stop := r.watchProgress(ctx, subject)
	defer stop()
	if slices.ContainsFunc(turns, func(one *turn) bool { return one.stored != nil && errors.Is(one.stored.Err(), errStalled) }) {
		advance = func(backup.Progress) {} // the check would otherwise get a day
	}
	batch.Commit(committing, advance)
	for _, one := range turns {
		r.collect(ctx, r.target, one)
	}
	if len(rest) > 0 || len(turns) > 1 {
		_ = r.temporaries.removeScratch(ctx, r.target) // the end of the lease reports a failure
	}
	return turns, rest
}

// fillBatch runs the turns of one batch, and returns the volumes that must wait for the next. It calls begin only when a worker is free.
// admit returns a turn's work, which reports whether the target may still work.
func fillBatch(
	waiting []volumeState, workers int, begin func(volumeState) *turn, admit func(one *turn, worker int) func() bool,
) (turns []*turn, rest []volumeState) {
	free := make(chan int, workers)
	for worker := range workers {
		free <- worker
	}
	var running sync.WaitGroup
	defer running.Wait()
	var isClosed atomic.Bool
	for started := time.Now(); len(waiting) > 0 && len(turns) < batchSize; waiting = waiting[1:] {
		worker := <-free
		if isClosed.Load() || time.Since(started) > batchTime {
			break
		}
		one := begin(waiting[0])
		if one == nil {
			free <- worker
			continue
		}
		if one.isLarge && len(turns) > 0 {
			break
		}
		work := admit(one, worker)
		running.Go(func() {
			if !work() {
				isClosed.Store(true)
			}
			free <- worker
		})
		turns = append(turns, one)
		if one.isLarge {
			return turns, waiting[1:]
		}
	}
	return turns, waiting
}

// begin returns nil if the volume is no longer wanted. The commands of two volumes never overlap, nor do bandwidth limits add up.
func (r round) begin(ctx context.Context, listed volumeState) *turn {
	v, err := r.reload(ctx, listed)
	if err == nil && !r.isWanted(v) {
		return nil
	}
	if v.isBucket() { // its size may be any
		return &turn{volume: v, isLarge: true, err: err}
	}
	found, _ := r.lookUp(ctx, record.KindVolume, v.driver(), v.Name) // the backup reports that
	isLarge := found != nil && (found.Block || found.Bytes > smallVolume) || v.Commands.Machine != "" || v.Options.BandwidthLimit > 0
	return &turn{volume: v, isLarge: isLarge, err: err}
}

func (r round) recordRunning(ctx context.Context, keys []string) error {
	err := r.editTarget(ctx, r.target.Name, func(s *targetState) {
		if s.Running != nil {
			s.Running.Volumes = keys
		}
	})
	if len(keys) == 1 {
		_, _ = r.refresh(ctx) // the next pass tries again
	}
	return err
}

// record stores the outcomes of a batch.
func (r round) record(ctx context.Context, turns []*turn, free *storage.Bytes) error {
	errs := make([]error, len(turns))
	var group errgroup.Group
	group.SetLimit(maxWorkers)
	for i, one := range turns {
		group.Go(func() error {
			errs[i] = r.conclude(ctx, r.target, one)
			return nil
		})
	}
	_ = group.Wait() // errs has the errors
	if ctx.Err() != nil && !slices.ContainsFunc(turns, func(one *turn) bool { return one.result.ID != "" }) {
		return errors.Join(errs...)
	}
	return errors.Join(append(errs, r.editTarget(context.WithoutCancel(ctx), r.target.Name, func(s *targetState) {
		s.Free = cmp.Or(free, s.Free)
		if s.Running != nil {
			s.Running.Volumes = nil
		}
		for _, one := range turns {
			s.recordBackup(one.result, one.err, r.Now().UTC())
			if one.result.ID != "" { // after a failure, the disk may not be mounted
				s.OnSystemDisk = r.isOnSystemDisk(r.target.Location)
			}
		}
	}))...)
}

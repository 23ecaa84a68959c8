package pools

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
)

const (
	// The list of PGs has kilobytes for each, so the pause after a query is a multiple of its duration.
	queryPauseFactor = 20
	maxQueryPause    = 5 * time.Second
	// reportDelay is how long PGs must stay ready if some have not reported since the change. The manager learns of it late, and a PG that
	// it does not affect reports nothing.
	reportDelay = 10 * time.Second
)

// awaitCopies waits until the PGs of this pool have all copies.
func (s *set) awaitCopies(ctx context.Context) error {
	return s.awaitPools(ctx, []string{s.Name}, pgstate.State.Complete)
}

// awaitPools waits until all PGs of the pools are ready.
func (s *set) awaitPools(ctx context.Context, pools []string, isReady func(pgstate.State) bool) error {
	changed, err := readWithRetry(ctx, s.cluster, s.heartbeat)
	if err != nil {
		return err
	}
	least, since, unreadyAt, due := degradedCount{pgs: math.MaxInt, objects: math.MaxInt64}, time.Now(), time.Now(), time.Time{}
	return s.pollUntil(ctx, func(ctx context.Context) (bool, error) {
		started := time.Now()
		if started.Before(due) {
			return false, nil
		}
		now, err := queryDegraded(ctx, s.cluster, pools, isReady)
		if err != nil {
			since, unreadyAt = time.Now(), time.Now() // progress is unknown
			return false, err
		}
		due = time.Now().Add(min(queryPauseFactor*time.Since(started), maxQueryPause))
		s.measure(now.bytes)
		if now.pgs == 0 {
			return now.oldestEpoch >= max(1, changed.osds.Epoch) || time.Since(unreadyAt) >= reportDelay, nil
		}
		unreadyAt = time.Now()
		if now.pgs < least.pgs || now.objects < least.objects || now.queued && isRecovering(ctx, s.cluster) {
			since = time.Now()
		}
		least = degradedCount{pgs: min(least.pgs, now.pgs), objects: min(least.objects, now.objects)}
		if time.Since(since) > stallTimeout {
			return false, fault.New(fault.Precondition,
				"%d PGs of pool %s are degraded, and recovery has made no progress for %v: `ceph pg ls-by-pool %s` lists them; "+
					"fix the cause, then resume the plan", now.ofPool, now.pool, stallTimeout, shell.Quote(now.pool))
		}
		return false, nil
	})
}

// degradedCount counts the degraded PGs and objects of some pools.
type degradedCount struct {
	pgs     int
	objects int64
	bytes   storage.Bytes // the data that is missing or misplaced, if the objects of a PG are equally large
	queued  bool          // recovery is running or queued

	oldestEpoch int64 // of all PGs' reports

	pool   string // the pool with the most degraded PGs
	ofPool int    // the number of its degraded PGs
}

// queryDegraded asks the manager for the PGs that are not ready. A PG in an unknown state counts as degraded.
func queryDegraded(ctx context.Context, c ceph.Cluster, pools []string, isReady func(pgstate.State) bool) (l degradedCount, err error) {
	l.oldestEpoch = math.MaxInt64
	for _, pool := range pools {
		pgs, err := commands.PoolPGs(ctx, c, pool)
		if errors.As(err, new(*json.SyntaxError)) || err == nil && len(pgs) == 0 { // a manager that has just started returns no JSON
			return l, fault.New(fault.Unavailable, "the Ceph manager does not report any PGs for pool %s yet", pool)
		}
		if err != nil {
			return l, err
		}
		before := l.pgs
		for _, pg := range pgs {
			epoch, _ := pg.Reported.Int64() // 0 if it is unknown
			l.oldestEpoch = min(l.oldestEpoch, epoch)
			if objects := pg.Sum.Degraded + pg.Sum.Misplaced; !isReady(pg.State) {
				l.pgs, l.objects, l.queued = l.pgs+1, l.objects+objects, l.queued || pg.State.Queued()
				l.bytes += storage.Bytes(objects * (pg.Sum.Bytes / max(1, pg.Sum.Objects)))
			}
		}
		if l.pgs-before > l.ofPool {
			l.pool, l.ofPool = pool, l.pgs-before
		}
	}
	return l, nil
}

// isRecovering reports whether recovery is running in any pool, because Ceph may recover other pools first. It returns true if the manager
// does not respond.
func isRecovering(ctx context.Context, c ceph.Cluster) bool {
	rate, err := commands.RecoveryRate(ctx, c)
	return err != nil || rate > 0
}

// maxMovedAtOnce is the most data that new PGs move in one go. The manager releases 5 % of the data at a time and waits for the peering in
// between, which takes minutes even without data.
const maxMovedAtOnce = storage.GiB

// movePGs waits until the new PGs have moved, if the step includes that.
func (s *set) movePGs(ctx context.Context) error {
	if !s.MovesPGs {
		return nil
	}
	if s.last.Total <= maxMovedAtOnce {
		all := option(s.Name, "pgp_num_actual", strconv.Itoa(int(s.To.PGs)))
		if err := sendMonCommand(ctx, s.cluster, s.heartbeat, all); err != nil {
			return fmt.Errorf("place the new PGs of pool %s: %w", s.Name, err)
		}
	}
	had, since := uint32(0), time.Now()
	err := s.pollUntil(ctx, func(ctx context.Context) (bool, error) {
		w, err := read(ctx, s.cluster)
		if err != nil {
			return false, err
		}
		pool := w.pool(s.Name)
		switch {
		case pool == nil || pool.PGPs >= s.To.PGs:
			return true, nil
		case pool.PGPs != had || isRecovering(ctx, s.cluster):
			had, since = pool.PGPs, time.Now()
		case time.Since(since) > stallTimeout:
			return false, fault.New(fault.Precondition, "the Ceph manager has moved none of the new PGs of pool %s for %v: "+
				"`ceph health detail` shows why; fix the cause, then resume the plan", s.Name, stallTimeout)
		}
		s.measure(s.last.Total * storage.Bytes(s.To.PGs-had) / storage.Bytes(max(1, s.To.PGs-s.From.PGs)))
		return false, nil
	})
	if err != nil {
		return err
	}
	return s.awaitPools(ctx, []string{s.Name}, pgstate.State.Settled)
}

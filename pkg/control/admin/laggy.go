package admin

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

const (
	laggyGrace = 3 * time.Second  // how long to wait for Ceph to renew the lease itself
	laggyPause = 15 * time.Second // how long to wait after a repair, until the manager's statistics show its result
	// replicaGrace is how long a PG with replicas may serve nothing. Ceph normally marks a replica that hangs as down after 20 s.
	replicaGrace = 30 * time.Second
	// markDownGrace is how long a PG may serve nothing before its OSD is marked down, if that interrupts other OSDs too. It is longer than
	// the interval of the manager's statistics, because newer releases renew the lease themselves.
	markDownGrace = 10 * time.Second
	// repairMemory is how long a repair is remembered for a PG that is not laggy. A PG is not reported as laggy while it peers.
	repairMemory = 5 * time.Minute
	// repeerBatch is the most PGs that one repair repeers. The commands are sent concurrently, so that they share a monitor commit.
	repeerBatch = 32
)

// LaggyRepair releases PGs that are stuck in the state "laggy". A PG gets that state if a request arrives after its read lease has expired,
// for example because its OSD was paused or starved of CPU. Ceph 16 leaves the state only when a replica acknowledges a lease, so a PG that
// is on a single OSD blocks all its requests until it peers again. On any release, so does a PG whose primary has stopped renewing the
// lease (https://tracker.ceph.com/issues/80404). The zero value is ready to use; calls must not overlap.
type LaggyRepair struct {
	due     time.Time        // the time of the next repair; zero while no PG is laggy
	stalled map[string]stall // the laggy and the recently repaired PGs, by ID
}

// stall is the history of a PG since it became laggy.
type stall struct {
	since    time.Time // it has served no request since then; zero directly after a repair
	served   int64     // its reads and writes at that time
	attempts int       // how often it was selected for a repair
	repaired time.Time // when Ceph last accepted a repair; zero if it has served a request since then
}

// LaggyCheck is the result of one run of a LaggyRepair.
type LaggyCheck struct {
	Requested []string // the PGs for which Ceph has accepted a command to peer again; a later check shows whether that helped
	Unchanged []string // the PGs that are still stuck after an earlier repair
}

// Log records the result, if there is any.
func (c LaggyCheck) Log(log *slog.Logger) {
	if len(c.Unchanged) > 0 {
		log.Warn("PGs are still laggy after a repeer; if that continues, restart their OSDs", "pgs", c.Unchanged)
	}
	if len(c.Requested) > 0 {
		log.Info("requested a repeer of laggy PGs", "pgs", c.Requested)
	}
}

// Waiting reports whether the last snapshot had laggy PGs. The caller should then keep observing the cluster.
func (r *LaggyRepair) Waiting() bool { return !r.due.IsZero() }

// Run requests that the stuck PGs peer again. The result is valid even with an error, which may concern only some of them.
func (r *LaggyRepair) Run(ctx context.Context, c commands.Conn, s Snapshot) (check LaggyCheck, err error) {
	switch {
	case s.Status.PGMap.Count(pgstate.State.Laggy) == 0 || !s.Status.MgrMap.Available || s.UpOSDs() == 0:
		r.due = time.Time{}
		return check, nil
	case r.due.IsZero():
		r.due, r.stalled = s.At.Add(laggyGrace), r.recentRepairs(s.At)
		return check, nil
	case s.At.Before(r.due):
		return check, nil
	}
	r.due = s.At.Add(laggyPause)
	pgs, err := commands.LaggyPGs(ctx, c)
	if err != nil {
		return check, fmt.Errorf("list the laggy PGs: %w", err)
	}
	stuck := r.selectStuck(pgs, s)
	for _, pg := range stuck {
		if !r.stalled[pg.ID].repaired.IsZero() {
			check.Unchanged = append(check.Unchanged, pg.ID)
		}
	}
	if len(stuck) == 0 {
		return check, nil
	}
	slices.SortStableFunc(stuck, func(a, b commands.PG) int { return r.stalled[a.ID].attempts - r.stalled[b.ID].attempts })
	batch := nextBatch(stuck, s)
	if needsMarkDown(batch[0], s) {
		check.Requested, err = markDown(ctx, c, batch, s)
	} else {
		check.Requested, err = repeer(ctx, c, batch)
	}
	for _, pg := range batch {
		history := r.stalled[pg.ID]
		history.attempts++
		if slices.Contains(check.Requested, pg.ID) {
			history.since, history.repaired = time.Time{}, s.At
		}
		r.stalled[pg.ID] = history
	}
	return check, err
}

// recentRepairs returns the history that outlasts the state "laggy". If such a PG is laggy again and has served nothing, its repair failed.
func (r *LaggyRepair) recentRepairs(now time.Time) map[string]stall {
	recent := map[string]stall{}
	for id, history := range r.stalled {
		if now.Sub(history.repaired) < repairMemory {
			history.since = time.Time{}
			recent[id] = history
		}
	}
	return recent
}

// selectStuck records the laggy PGs, and returns those that have to peer again.
func (r *LaggyRepair) selectStuck(pgs []commands.PG, s Snapshot) (stuck []commands.PG) {
	before := r.stalled
	r.stalled = r.recentRepairs(s.At)
	for _, pg := range pgs {
		if !pg.State.Laggy() || !canRepeer(pg, s.OSDMap) {
			continue
		}
		history := before[pg.ID]
		if served := pg.Sum.Reads + pg.Sum.Writes; served != history.served {
			history = stall{served: served, attempts: history.attempts}
		}
		if history.since.IsZero() {
			history.since = s.At
		}
		r.stalled[pg.ID] = history
		if s.At.Sub(history.since) >= stallGrace(pg, s) {
			stuck = append(stuck, pg)
		}
	}
	return stuck
}

// stallGrace returns how long a laggy PG may serve no request. A PG with replicas is usually only waiting for a slow replica, and peering
// would add to the load.
func stallGrace(pg commands.PG, s Snapshot) time.Duration {
	switch {
	case len(pg.Acting) > 1:
		return replicaGrace
	case s.UpOSDs() > 1 && needsMarkDown(pg, s):
		return markDownGrace
	default:
		return 0
	}
}

// canRepeer reports whether all OSDs of a PG are up. If one is down, the PG's report is outdated, and the PG is already peering.
func canRepeer(pg commands.PG, m commands.OSDMap) bool {
	_, known := poolOf(pg, m)
	isDown := func(id int) bool {
		osd, _ := m.OSD(id)
		return osd.Up != 1
	}
	return known && len(pg.Acting) > 0 && !slices.ContainsFunc(pg.Acting, isDown)
}

func poolOf(pg commands.PG, m commands.OSDMap) (pool commands.Pool, known bool) {
	name, err := osdmap.ParsePG(pg.ID)
	i := slices.IndexFunc(m.Pools, func(p commands.Pool) bool { return p.ID == name.Pool })
	if err != nil || i < 0 {
		return pool, false
	}
	return m.Pools[i], true
}

// needsMarkDown reports whether a PG peers again only if its OSD is marked down. `pg repeer` maps a PG that is on one OSD to two. Without a
// second OSD that fails, and in a pool of size 1 the monitor discards the mapping and still reports success. It maps any other PG to its
// primary only, which is not a valid position of every erasure-coded shard.
func needsMarkDown(pg commands.PG, s Snapshot) bool {
	pool, _ := poolOf(pg, s.OSDMap)
	return pool.Size == 1 || pool.Type == crush.Erasure || s.UpOSDs() == 1
}

// nextBatch returns the first stuck PG and those that are repaired with it: either by `pg repeer`, or by marking the same OSD down. Marking
// an OSD down while other PGs peer, or several OSDs at once, could stop the other pools.
func nextBatch(stuck []commands.PG, s Snapshot) (batch []commands.PG) {
	byOSD := needsMarkDown(stuck[0], s)
	for _, pg := range stuck {
		if needsMarkDown(pg, s) == byOSD && (byOSD && pg.Acting[0] == stuck[0].Acting[0] || !byOSD && len(batch) < repeerBatch) {
			batch = append(batch, pg)
		}
	}
	return batch
}

// repeer sends `pg repeer` for each PG, and returns the IDs of those for which Ceph has accepted the command.
func repeer(ctx context.Context, c commands.Conn, pgs []commands.PG) (accepted []string, err error) {
	errs := make([]error, len(pgs))
	var all sync.WaitGroup
	for i, pg := range pgs {
		all.Go(func() { errs[i] = commands.RepeerPG(ctx, c, pg.ID) })
	}
	all.Wait()
	for i, pg := range pgs {
		if errs[i] != nil {
			err = errors.Join(err, fmt.Errorf("repeer PG %s: %w", pg.ID, errs[i]))
		} else {
			accepted = append(accepted, pg.ID)
		}
	}
	return accepted, err
}

// markDown marks the OSD of the PGs as down, and returns their IDs if Ceph has accepted the command. The OSD notices that, and reports
// that it is up. After the sixth time in ten minutes it exits instead (osd_max_markdown_count), and is restarted like any OSD that exits.
func markDown(ctx context.Context, c commands.Conn, pgs []commands.PG, s Snapshot) (accepted []string, err error) {
	id := pgs[0].Acting[0]
	switch {
	case s.OSDMap.MayKeepDown(id):
		return nil, fault.New(fault.Precondition, "osd.%d has to be marked down, and the flag noup could keep it down; unset the flag", id)
	case s.UpOSDs() > 1 && (slices.ContainsFunc(s.OSDMap.OSDs, commands.OSD.Missing) || !s.Status.PGMap.All(pgstate.State.Complete)):
		return nil, fault.New(fault.Precondition, "osd.%[1]d has to be marked down, which could stop other pools while an OSD is down or data "+
			"is degraded; to do so anyway, run `holdfast ceph -- osd down %[1]d`", id)
	}
	if err := commands.OSDDown(ctx, c, id); err != nil {
		return nil, fmt.Errorf("repeer the PGs of osd.%d: %w", id, err)
	}
	for _, pg := range pgs {
		accepted = append(accepted, pg.ID)
	}
	return accepted, nil
}

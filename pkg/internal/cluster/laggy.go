package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/crush"
	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

const (
	laggyGrace = 3 * time.Second  // how long to wait for Ceph to renew the lease itself
	laggyPause = 15 * time.Second // how long to wait after a repair, until the manager's statistics show its result
	// replicaGrace is how long a PG with replicas may serve nothing. Ceph normally marks a replica that hangs as down after 20 s.
	replicaGrace = 30 * time.Second
	// repeerBatch is the most PGs that one repair repeers. The commands are sent concurrently, so that they share a monitor commit.
	repeerBatch = 32
)

// LaggyRepair releases PGs that are stuck in the state "laggy". A PG gets that state if a request arrives after its read lease has expired,
// for example because its OSD was paused or starved of CPU. Ceph 16 leaves the state only when a replica acknowledges a lease, so a PG that
// is on a single OSD blocks all its requests until it peers again. On any release, so does a PG whose primary has stopped renewing the
// lease (https://tracker.ceph.com/issues/80404). The zero value is ready to use; calls must not overlap.
type LaggyRepair struct {
	due     time.Time        // the time of the next repair; zero while no PG is laggy
	stalled map[string]stall // the laggy PGs, by ID
}

// stall is the time since which a laggy PG has served no request.
type stall struct {
	since  time.Time
	served int64 // the PG's reads and writes at that time
}

// Waiting reports whether the last snapshot had laggy PGs. The caller should then keep observing the cluster.
func (r *LaggyRepair) Waiting() bool { return !r.due.IsZero() }

// Run makes the stuck PGs peer again. It returns the IDs of those that do, also with an error for others.
func (r *LaggyRepair) Run(ctx context.Context, c cephadmin.Conn, s Snapshot) (ids []string, err error) {
	switch {
	case s.Status.PGMap.Count(pgstate.State.Laggy) == 0 || !s.Status.MgrMap.Available || s.UpOSDs() == 0:
		r.due, r.stalled = time.Time{}, nil
		return nil, nil
	case r.due.IsZero():
		r.due = s.At.Add(laggyGrace)
		return nil, nil
	case s.At.Before(r.due):
		return nil, nil
	}
	r.due = s.At.Add(laggyPause)
	pgs, err := cephadmin.LaggyPGs(ctx, c)
	if err != nil {
		return nil, fmt.Errorf("list the laggy PGs: %w", err)
	}
	ids = r.selectStuck(pgs, s)
	if len(ids) > 0 && s.UpOSDs() == 1 {
		only := s.OSDMap.OSDs[slices.IndexFunc(s.OSDMap.OSDs, func(osd cephadmin.OSD) bool { return osd.Up == 1 })].ID
		if err := cephadmin.OSDDown(ctx, c, only); err != nil {
			return nil, fmt.Errorf("repeer the PGs of osd.%d: %w", only, err)
		}
		return ids, nil
	}
	ids, err = repeer(ctx, c, ids[:min(len(ids), repeerBatch)])
	for _, id := range ids {
		delete(r.stalled, id)
	}
	return ids, err
}

// selectStuck records the laggy PGs, and returns the IDs of those that have to peer again. A PG with replicas is usually only waiting for a
// slow replica, and peering would add to the load, so such a PG counts as stuck only if it serves no request for a long time.
func (r *LaggyRepair) selectStuck(pgs []cephadmin.PG, s Snapshot) (ids []string) {
	before := r.stalled
	r.stalled = map[string]stall{}
	for _, pg := range pgs {
		if !pg.State.Laggy() || !canRepeer(pg, s.OSDMap) {
			continue
		}
		current, known := before[pg.ID]
		if served := pg.Sum.Reads + pg.Sum.Writes; !known || served != current.served {
			current = stall{since: s.At, served: served}
		}
		r.stalled[pg.ID] = current
		if len(pg.Acting) == 1 || s.At.Sub(current.since) >= replicaGrace {
			ids = append(ids, pg.ID)
		}
	}
	return ids
}

// canRepeer reports whether a PG is replicated and all its OSDs are up. If one is down, the PG's report is outdated, and the PG is already
// peering. `pg repeer` maps a PG to its primary only, which is not a valid position of every erasure-coded shard.
func canRepeer(pg cephadmin.PG, m cephadmin.OSDMap) bool {
	name, err := osdmap.ParsePG(pg.ID)
	isReplicated := func(p cephadmin.Pool) bool { return p.ID == name.Pool && p.Type != crush.Erasure }
	isDown := func(id int) bool {
		osd, _ := m.OSD(id)
		return osd.Up != 1
	}
	return err == nil && slices.ContainsFunc(m.Pools, isReplicated) && len(pg.Acting) > 0 && !slices.ContainsFunc(pg.Acting, isDown)
}

// repeer makes PGs peer again, and returns the IDs of those for which Ceph has accepted the command.
func repeer(ctx context.Context, c cephadmin.Conn, ids []string) (done []string, err error) {
	errs := make([]error, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() { errs[i] = cephadmin.RepeerPG(ctx, c, id) })
	}
	all.Wait()
	for i, id := range ids {
		if errs[i] != nil {
			err = errors.Join(err, fmt.Errorf("repeer PG %s: %w", id, errs[i]))
		} else {
			done = append(done, id)
		}
	}
	return done, err
}

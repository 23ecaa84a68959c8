package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
	"github.com/holdfast-storage/holdfast/pkg/internal/pgstate"
)

const (
	laggyGrace = 3 * time.Second  // how long to wait for Ceph to renew the lease itself
	laggyPause = 15 * time.Second // how long to wait after a repair, until the manager's statistics show its result
	// replicaGrace is how long a PG with replicas may serve nothing. Ceph marks a replica that hangs as down after 20 s, which ends the wait.
	replicaGrace = 30 * time.Second
)

// LaggyRepair releases PGs that are stuck in the state "laggy". A PG gets that state if a request arrives after its read lease has expired,
// for example because its OSD was paused or starved of CPU, and leaves it when a replica acknowledges a new lease. A PG blocks all its
// requests until it peers again in two cases: on Ceph 16, if it has no replica, and on any release, if its primary has stopped renewing the
// lease (https://tracker.ceph.com/issues/80404). The zero value is ready to use; calls must not overlap.
type LaggyRepair struct {
	due     time.Time        // the time of the next repair; zero while no PG is laggy
	stalled map[string]stall // the laggy PGs that have replicas, by ID
}

// stall is the time since which a laggy PG has served no request.
type stall struct {
	since  time.Time
	served int64 // the PG's reads and writes at that time
}

// Waiting reports whether the last snapshot had laggy PGs. The caller should then keep observing the cluster.
func (r *LaggyRepair) Waiting() bool { return !r.due.IsZero() }

// Run makes the stuck PGs peer again, and returns their IDs.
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
	pgs = r.selectStuck(pgs, s.At)
	for _, pg := range pgs {
		ids = append(ids, pg.ID)
	}
	if len(pgs) > 0 && s.UpOSDs() == 1 {
		if err := cephadmin.OSDDown(ctx, c, pgs[0].Acting[0]); err != nil {
			return nil, fmt.Errorf("repeer the PGs of osd.%d: %w", pgs[0].Acting[0], err)
		}
		return ids, nil
	}
	for _, id := range ids {
		if err := cephadmin.RepeerPG(ctx, c, id); err != nil {
			return nil, fmt.Errorf("repeer PG %s: %w", id, err)
		}
	}
	return ids, nil
}

// selectStuck returns the PGs that have to peer again, and remembers the other laggy ones. A PG with replicas is usually only waiting for a
// slow replica, and peering would add to the load, so it counts as stuck only if it serves no request for a long time.
func (r *LaggyRepair) selectStuck(pgs []cephadmin.PG, now time.Time) (stuck []cephadmin.PG) {
	before := r.stalled
	r.stalled = map[string]stall{}
	for _, pg := range pgs {
		if !pg.State.Laggy() || len(pg.Acting) == 0 {
			continue
		}
		current, known := before[pg.ID]
		if served := pg.Sum.Reads + pg.Sum.Writes; !known || served != current.served {
			current = stall{since: now, served: served}
		}
		if len(pg.Acting) == 1 || now.Sub(current.since) >= replicaGrace {
			stuck = append(stuck, pg)
		} else {
			r.stalled[pg.ID] = current
		}
	}
	return stuck
}

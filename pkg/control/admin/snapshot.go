package admin

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/rollout/decide"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// StaleAfter is the age at which a snapshot or a test write is too old to be trusted.
const StaleAfter = survey.StaleAfter

// Snapshot is the state of a cluster at one time. The verdict, the metrics and the decisions of package decide all derive from it.
// Snapshots share their slices and maps, so callers must not change them.
type Snapshot struct {
	At     time.Time // zero if the cluster was never observed
	Status commands.Status
	OSDMap commands.OSDMap
	// Pools lists the pools. Each pool's free space is computed from its actual placement, and not taken from Ceph's MAX AVAIL.
	Pools []ceph.PoolInfo
	// Usage is keyed by OSD ID. While no manager responds, it is copied from an earlier snapshot, or is nil.
	Usage map[int]survey.Usage
	// OSDDisks lists the physical disks of each OSD. An empty list means that they could not be determined.
	OSDDisks map[int][]string
	// Disks maps an OSD to its physical disk. It only contains OSDs that share their disk with another OSD.
	Disks  map[int]string
	Copies Copies
	// Jobs is set by the service, from the coordinators' plans.
	Jobs []health.Job
}

// Observer takes snapshots of one cluster, and reuses costly results while the OSD map stays the same. The zero value is ready to use.
type Observer struct {
	// OwnDisks, unless nil, provides Snapshot.OSDDisks for the OSDs that the caller can inspect. The other OSDs report their disks.
	OwnDisks func(osds []commands.OSD) map[int][]string
	// Propose selects the pools for which the verdict proposes more copies. If Propose is nil, the verdict proposes none.
	Propose func(ctx context.Context, possible []placement.Raise) []placement.Raise
	// ListsNewOSDs, which may be nil, reports whether the coordinators still need survey.NewOSDsKey.
	ListsNewOSDs func() bool

	mu       sync.Mutex
	last     Snapshot
	reported reportedDisks
}

// Observe takes a snapshot. It fails only if the monitors do not respond; see Snapshot.Usage and Copies.Err for partial results.
func (o *Observer) Observe(ctx context.Context, c ceph.Cluster) (s Snapshot, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if s, err = ObserveMonitors(ctx, c); err != nil {
		return Snapshot{}, err
	}
	if s.Status.MgrMap.Available {
		s.Usage = survey.UsageOf(ctx, c)
	}
	if s.Usage == nil {
		s.Usage = o.last.Usage
	}
	if s.OSDDisks, err = o.disks(ctx, c, s.OSDMap.OSDs); err != nil {
		return Snapshot{}, err
	}
	s.Disks = GroupByDisks(s.OSDDisks)
	s.Copies = o.copies(ctx, c, s)
	survey.Correct(s.Pools, s.Copies.Footprint, s.Usage)
	s.At = time.Now()
	o.last = s
	return s, nil
}

// ObserveMonitors returns a partial snapshot, using only commands that any client may send. It leaves Usage, Disks and Copies empty.
func ObserveMonitors(ctx context.Context, c ceph.Cluster) (s Snapshot, err error) {
	if s.Status, err = commands.GetStatus(ctx, c); err != nil {
		return Snapshot{}, err
	}
	if s.OSDMap, err = commands.OSDDump(ctx, c); err != nil {
		return Snapshot{}, err
	}
	if s.Pools, err = c.Pools(ctx); err != nil {
		return Snapshot{}, err
	}
	s.At = time.Now()
	return s, nil
}

// Stale reports whether the snapshot is missing or too old to be trusted.
func (s Snapshot) Stale() bool { return s.At.IsZero() || time.Since(s.At) > StaleAfter }

// UpOSDs returns the number of OSDs that are up.
func (s Snapshot) UpOSDs() (n int) {
	for _, osd := range s.OSDMap.OSDs {
		n += osd.Up
	}
	return n
}

// Unresolved returns the health codes that Ceph no longer reports although their cause remains. Ceph clears OSD_DOWN when it marks a dead
// OSD out.
func (s Snapshot) Unresolved() []codes.Code {
	if len(s.FailedOSDs()) > 0 {
		return []codes.Code{codes.OSDDown}
	}
	return nil
}

// FailedOSDs describes each OSD that is down and has not been destroyed, such as "osd.1 is down (host nas, disk sdb)". The keys are the
// OSDs' names.
func (s Snapshot) FailedOSDs() map[string]string {
	failed := map[string]string{}
	for _, osd := range s.OSDMap.OSDs {
		if osd.Up == 1 || osd.Destroyed() {
			continue
		}
		var where []string
		if host := s.Copies.Hosts[osd.ID]; host != "" {
			where = append(where, "host "+host)
		}
		if disks := s.OSDDisks[osd.ID]; len(disks) > 0 {
			where = append(where, "disk "+strings.Join(disks, "+"))
		}
		name := config.OSDRef(osd.ID).Name()
		failed[name] = name + " is down"
		if len(where) > 0 {
			failed[name] += " (" + strings.Join(where, ", ") + ")"
		}
	}
	return failed
}

// DownOSDs returns the IDs of the OSDs that are not up.
func (s Snapshot) DownOSDs() (ids []int) {
	for _, osd := range s.OSDMap.OSDs {
		if osd.Up == 0 {
			ids = append(ids, osd.ID)
		}
	}
	return ids
}

// State returns the input for the decisions of package decide. Without a snapshot, nothing counts as safe.
func (s Snapshot) State() decide.State {
	if s.At.IsZero() {
		return decide.State{}
	}
	pgs := s.Status.PGMap
	hasNoPGs := pgs.IsEmpty() && len(s.OSDMap.Pools) == 0
	state := decide.State{
		Quorum: len(s.Status.Quorum), Manager: s.Status.MgrMap.Available, Serving: s.Status.RanksServe(),
		Safe: hasNoPGs || pgs.All(pgstate.State.Safe), Damaged: pgs.Count(pgstate.State.Damaged) > 0,
		Unknown: pgs.IsEmpty() && !hasNoPGs || pgs.Count(pgstate.State.Unknown) > 0,
	}
	for _, osd := range s.OSDMap.OSDs {
		if osd.Missing() {
			state.Down++
		}
	}
	return state
}

// Level returns the severity of Ceph's worst health check, as Holdfast rates it.
func Level(status commands.Status) health.Level {
	level := health.OK
	for name, check := range status.Health.Checks {
		level = health.Worse(level, survey.Check(check).Weight(name))
	}
	return level
}

package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// The probe rewrites only one small object. It does not have to reach every OSD, because any working OSD reports the failed OSDs to the
// monitors.
const (
	probeNamespace = "probe"
	probeObject    = "last-write"
	probeTimeout   = 10 * time.Second
)

// WriteProbe tests whether the OSDs can read and write. Its zero value has no result yet.
type WriteProbe struct {
	// Namespace and Object replace the default location of the probe's object.
	Namespace, Object string

	mu                  sync.Mutex
	lastRead, lastWrite time.Time // the times of the last successes
	pendingSince        time.Time // when the first probe after the last success started, or zero
}

// probedPool returns the pool that stores the probe's object. A new pool is only used once it has an application tag, because Ceph warns
// about data in untagged pools.
func (s Snapshot) probedPool() (pool ceph.PoolInfo, exists bool) {
	i := slices.IndexFunc(s.Pools, func(p ceph.PoolInfo) bool { return p.Name == config.PoolRecords && len(p.Applications) > 0 })
	if i < 0 {
		return pool, false
	}
	return s.Pools[i], true
}

// IsProbed reports whether the cluster has the pool that a WriteProbe needs.
func (s Snapshot) IsProbed() bool {
	_, exists := s.probedPool()
	return exists
}

// Result returns the current outcome of the probes. The argument s must be the cluster's latest snapshot.
func (p *WriteProbe) Result(s Snapshot) health.Probe {
	pool, _ := s.probedPool()
	return p.result(time.Now(), pool.Full)
}

func (p *WriteProbe) result(now time.Time, full bool) health.Probe {
	p.mu.Lock()
	defer p.mu.Unlock()
	recent := func(t time.Time) bool { return !t.IsZero() && now.Sub(t) <= StaleAfter }
	overdue := !p.pendingSince.IsZero() && now.Sub(p.pendingSince) >= probeTimeout
	switch {
	case recent(p.lastWrite):
		return health.ProbeWritten
	case recent(p.lastRead) && (full || overdue):
		return health.ProbeRead
	case overdue:
		return health.ProbeFailed
	}
	return health.ProbeMissing
}

// Try reads the object and replaces it, within ten seconds. On a full cluster it only reads, because the write would wait until there
// is space. Calls must not overlap.
func (p *WriteProbe) Try(ctx context.Context, c ceph.Cluster, s Snapshot) error {
	pool, exists := s.probedPool()
	if !exists {
		return fault.New(fault.Unavailable, "pool %s has not been found yet", config.PoolRecords)
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	p.Started(time.Now())
	notes, object := c.Notes(pool.Name, cmp.Or(p.Namespace, probeNamespace)), cmp.Or(p.Object, probeObject)
	old, err := notes.Read(ctx, object)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return fmt.Errorf("read the probe's object: %w", err)
	}
	p.record(func() { p.lastRead = time.Now() })
	if pool.Full {
		p.record(func() { p.pendingSince = time.Time{} })
		return nil
	}
	if err := notes.Swap(ctx, object, old, []byte(time.Now().UTC().Format(time.RFC3339))); err != nil {
		return fmt.Errorf("write the probe's object: %w", err)
	}
	p.Wrote(time.Now())
	return nil
}

// Started records the start of a probe.
func (p *WriteProbe) Started(at time.Time) {
	p.record(func() {
		if p.pendingSince.IsZero() {
			p.pendingSince = at
		}
	})
}

// Wrote records a write that completed.
func (p *WriteProbe) Wrote(at time.Time) {
	p.record(func() { p.lastWrite, p.pendingSince = at, time.Time{} })
}

func (p *WriteProbe) record(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

package rebalance

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
)

// Throttle limits the impact of data movement on clients. A zero field means no limit.
type Throttle struct {
	Backfills int           // PGs that move to or from one OSD at a time
	Bytes     storage.Bytes // bytes released for movement per second
	// Latency is the limit for the commit latency of the slowest OSD. While it is exceeded, no further PGs start to move.
	Latency time.Duration
	// Degraded is the fraction of objects, 0 to 1, that may be degraded while data moves.
	Degraded float64
}

// gate releases PGs for movement one at a time, and none while the cluster has a problem. It cannot slow down a PG that is already moving.
type gate struct {
	wave   *wave
	bounds func() Throttle

	owed      float64       // released bytes that the rate limit has not covered yet
	paid      time.Time     // when the owed field was last updated
	moving    map[int32]int // moving PGs per OSD, since the cluster was last settled
	checkedAt time.Time     // when the cluster was last checked
	healthy   bool          // the cluster was healthy at that check

	latency time.Duration // the last commit latency that was measured
	// measured holds the time of the last latency measurement. Until there is a measurement, it is the time at which the gate first
	// requested one.
	measured time.Time
}

// pass blocks until the PG may move.
func (g *gate) pass(ctx context.Context, u Upmap) error {
	osds := touched(u)
	if err := g.wave.pollUntil(ctx, func() (bool, error) { return g.open(ctx, osds) }); err != nil {
		return err
	}
	g.take(u)
	g.owed += float64(u.Bytes)
	return nil
}

// take records that a PG has started to move.
func (g *gate) take(u Upmap) {
	for _, osd := range touched(u) {
		g.moving[osd]++
	}
}

// open reports whether one more PG may move now.
func (g *gate) open(ctx context.Context, osds []int32) (bool, error) {
	bounds := g.bounds()
	if g.checkedAt.IsZero() || g.wave.now().Sub(g.checkedAt) >= pollInterval {
		if err := g.checkCluster(ctx, bounds); err != nil {
			return false, err
		}
	}
	return g.healthy && g.isWithinRate(bounds) && !g.isAtOSDLimit(bounds, osds), nil
}

// checkCluster checks the cluster's health and latency.
func (g *gate) checkCluster(ctx context.Context, bounds Throttle) error {
	asked := g.wave.now()
	now, err := ceph.LookAtPGs(ctx, g.wave.cluster)
	if err != nil {
		return err
	}
	if err := g.wave.mayMove(ctx, now); err != nil {
		return err
	}
	if g.wave.reportProgress(now) && len(g.moving) > 0 {
		exists, err := g.wave.arrived(ctx)
		if err != nil {
			return err
		}
		if exists {
			clear(g.moving)
		}
	}
	reason, err := trouble(ctx, g.wave.cluster, now, bounds.Degraded, g.wave.How.AddsSpace)
	if err != nil {
		return err
	}
	if g.wave.slow, err = g.whySlow(ctx, bounds.Latency); err != nil {
		return err
	}
	if g.wave.How.AddsSpace { // the coordinator pauses other plans, and gives the reason there
		g.wave.slow = cmp.Or(reason, g.wave.slow)
	}
	g.healthy, g.checkedAt = reason == "" && g.wave.slow == "", asked
	return nil
}

// idleAfter is how long OSDs must report no commit latency before the cluster counts as idle.
const idleAfter = 15 * time.Second

// whySlow returns why commit latency blocks further moves, or "". An OSD reports a latency of 0 for any period in which no commit finished,
// which happens both between writes and when a disk stalls. A value of 0 is therefore ignored, and the previous measurement still applies.
func (g *gate) whySlow(ctx context.Context, limit time.Duration) (string, error) {
	if limit <= 0 {
		return "", nil
	}
	took, err := commitLatency(ctx, g.wave.cluster)
	if err != nil {
		return g.wave.slow, err
	}
	now := g.wave.now()
	if took > 0 || g.measured.IsZero() {
		g.latency, g.measured = took, now
	}
	switch {
	case now.Sub(g.measured) >= idleAfter:
		return "", nil
	case g.latency == 0:
		return fmt.Sprintf("data movement is waiting up to %s for the OSDs to report their commit latency, which the throttle needs",
			idleAfter), nil
	case g.latency > limit:
		return fmt.Sprintf("an OSD has a commit latency of %s, but the throttle allows at most %s", g.latency, limit), nil
	default:
		return "", nil
	}
}

// isWithinRate reports whether enough time has passed to copy the bytes released so far at the current rate limit.
func (g *gate) isWithinRate(bounds Throttle) bool {
	now := g.wave.now()
	had := now.Sub(g.paid).Seconds() * float64(bounds.Bytes)
	g.paid = now
	if g.owed -= had; bounds.Bytes == 0 || g.owed < 0 {
		g.owed = 0
	}
	return g.owed == 0
}

// isAtOSDLimit reports whether one of the OSDs has reached its limit of moving PGs.
func (g *gate) isAtOSDLimit(bounds Throttle, osds []int32) bool {
	for _, osd := range osds {
		if bounds.Backfills > 0 && g.moving[osd] >= bounds.Backfills {
			return true
		}
	}
	return false
}

// commitLatency returns the commit latency of the slowest OSD.
func commitLatency(ctx context.Context, c ceph.Cluster) (most time.Duration, err error) {
	latencies, err := commands.OSDCommitLatencies(ctx, c)
	for _, latency := range latencies {
		most = max(most, latency)
	}
	return most, err
}

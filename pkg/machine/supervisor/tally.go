package supervisor

import (
	"time"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

const (
	// idlePausePerVolume keeps the CPU time of an idle cluster from growing with its volumes, because a count lists all their keys.
	idlePausePerVolume = 30 * time.Millisecond
	// maxCountAge is how long the status keeps the last numbers while later counts time out.
	maxCountAge = 15 * time.Minute
)

var uncounted = statusapi.Volumes{RBD: -1, CephFS: -1}

// idlePause returns how long a count is reused while no user requests the status.
func idlePause(v statusapi.Volumes) time.Duration {
	return time.Duration(v.RBD+v.CephFS) * idlePausePerVolume
}

// volumeTally holds the numbers of volumes for the status, and decides when they are counted again.
type volumeTally struct {
	volumes            statusapi.Volumes
	attempted, counted time.Time // the last attempt, and the last successful one
	pause              time.Duration
}

// due reports whether it is time to count again. requested is false while no client requests the status.
func (t *volumeTally) due(now time.Time, requested bool) bool {
	pause := max(countInterval, idlePause(t.volumes))
	if failed := t.attempted.After(t.counted); requested || failed {
		pause = max(maxObservationAge, t.pause)
	}
	return now.Sub(t.attempted) > pause
}

// record stores the result of a count. After a timeout the last numbers stay, unless they are old or would call the cluster empty.
func (t *volumeTally) record(found statusapi.Volumes, orphans int, timedOut bool, started, now time.Time) {
	total := -1
	switch {
	case found != uncounted:
		t.volumes, t.counted, total = found, now, found.RBD+found.CephFS+orphans
	case !timedOut || now.Sub(t.counted) > maxCountAge || t.volumes == statusapi.Volumes{}:
		t.volumes = uncounted
	}
	t.attempted, t.pause = now, wait.RecountPause(total, now.Sub(started))
}

// orphanCounts is the result of the CSI services' last search for orphans.
type orphanCounts struct {
	all      int
	lost     int // the volumes and snapshots whose data is missing
	resolved int // LostResolved of the last summary
}

// update takes the summary of a search, or the error of its request. Only a later search clears a loss; a restart of the services does not.
func (c *orphanCounts) update(summary volumeapi.Summary, err error, timedOut bool) {
	if err == nil || !timedOut {
		c.all = summary.Total()
	}
	if err == nil { // a partial search clears only the losses that it has found resolved
		c.lost, c.resolved = c.lost-max(0, summary.LostResolved-c.resolved), summary.LostResolved
	}
	if err == nil && summary.LostKnown || summary.Lost > c.lost {
		c.lost = summary.Lost
	}
}

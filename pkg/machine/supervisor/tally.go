package supervisor

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisor/installation"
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
	pause := max(installation.CountInterval, idlePause(t.volumes))
	if failed := t.attempted.After(t.counted); requested || failed {
		pause = max(installation.MaxObservationAge, t.pause)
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

package notify

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

const (
	// missedBeatsLimit is the number of failed heartbeats in a row at which the target counts as failing.
	missedBeatsLimit = 3
	// beatRecordInterval is how often the time of a successful heartbeat is stored. On Kubernetes, each change updates two objects.
	beatRecordInterval = 5 * time.Minute
)

// heartbeat schedules the requests of a Heartbeat target. It is not stored, so the first request follows the start at once.
type heartbeat struct {
	lastBeat time.Time
	missed   int
}

func (h *heartbeat) untilBeat(interval time.Duration) time.Duration {
	return time.Until(h.lastBeat.Add(interval))
}

// beat requests the URL of a Heartbeat target if that is due.
func (n *Notifier) beat(ctx context.Context, t Target) {
	var due bool
	n.update(t.Name, func(r *record) { due = r.untilBeat(t.delay()) <= 0 })
	if !due {
		return
	}
	now := time.Now()
	err := n.send(ctx, t, Message{})
	if ctx.Err() != nil {
		return
	}
	if err != nil {
		n.Log.Warn("cannot send a heartbeat; will retry", logging.KeyName, t.Name, logging.KeyError, err)
	}
	n.update(t.Name, func(r *record) {
		r.lastBeat, r.missed = now, r.missed+1
		if err == nil {
			r.missed = 0
		}
		if err != nil || r.Error != "" || now.Sub(r.Delivered).Abs() >= beatRecordInterval {
			r.recordTest(now, err)
			r.Lost = r.Lost || r.missed >= missedBeatsLimit
		}
	})
	n.save(ctx)
}

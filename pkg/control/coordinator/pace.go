package coordinator

import (
	"cmp"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

const (
	// stallDelay is how long no data may move before an expansion reports that.
	stallDelay = time.Minute
	// settleSeconds is how long Ceph takes to report the last PG as clean, and the step to see that.
	settleSeconds = 4
)

// pace measures the speed of an expansion over all its stages. A delay restarts the measurement. The zero value is ready to use.
type pace struct {
	since, movedAt time.Time
	first, last    storage.Bytes // the bytes done at these times
	stage          plan.Stage    // the last one, which stays between two stages
}

// apply adds the stage, the rate and the remaining time to a report.
func (m *pace) apply(p executor.Progress, now time.Time) executor.Progress {
	m.stage = cmp.Or(p.Stage, m.stage)
	p.Stage = m.stage
	if p.Done != m.last || m.movedAt.IsZero() || p.Held != "" {
		m.last, m.movedAt = p.Done, now
	}
	if now.Sub(m.movedAt) > stallDelay {
		p.Held = "no data is moving: see `holdfast status`"
	}
	if m.since.IsZero() || p.Held != "" || p.Done < m.first {
		m.since, m.first = now, p.Done
	}
	if took := now.Sub(m.since).Seconds(); p.Done > m.first && took >= 1 {
		p.Rate = max(1, storage.Bytes(float64(p.Done-m.first)/took))
		p.Left = int64((p.Total-p.Done)/p.Rate) + settleSeconds
	}
	return p
}

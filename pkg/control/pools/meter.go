package pools

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// meter reports the progress of a step that waits for copies. Ceph counts objects, so the bytes assume that they are equally large.
type meter struct {
	report  func(executor.Progress)
	last    executor.Progress
	started time.Time
	peak    int64 // the most objects that have lacked a copy
}

func newMeter(s plan.Step, report func(executor.Progress)) *meter {
	return &meter{report: report, last: executor.Progress{Total: s.Sync}, started: time.Now()}
}

// heartbeat reports that the step is still running.
func (m *meter) heartbeat() { m.report(m.last) }

// measure records how many objects lack a copy now.
func (m *meter) measure(degraded int64) {
	if m.peak = max(m.peak, degraded); m.peak == 0 {
		return
	}
	m.last.Done = storage.Bytes(float64(m.last.Total) * float64(m.peak-degraded) / float64(m.peak))
	m.last.Rate = storage.Bytes(float64(m.last.Done) / max(1, time.Since(m.started).Seconds()))
}

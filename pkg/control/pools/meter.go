package pools

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// meter reports the progress of a step that waits for copies.
type meter struct {
	report  func(executor.Progress)
	last    executor.Progress
	started time.Time
	peak    storage.Bytes // the most that was not in its place
}

func newMeter(s plan.Step, report func(executor.Progress)) *meter {
	return &meter{report: report, last: executor.Progress{Total: s.Sync}, started: time.Now()}
}

// heartbeat reports that the step is still running.
func (m *meter) heartbeat() { m.report(m.last) }

// measure records how much data is not in its place now.
func (m *meter) measure(left storage.Bytes) {
	if m.peak = max(m.peak, left); m.peak == 0 {
		return
	}
	m.last.Done = storage.Bytes(float64(m.last.Total) * float64(m.peak-left) / float64(m.peak))
	m.last.Rate = storage.Bytes(float64(m.last.Done) / max(1, time.Since(m.started).Seconds()))
}

// stage returns what Ceph does for the change.
func (s Set) stage() plan.Stage {
	switch {
	case s.To.Size > s.From.Size:
		return plan.AddsCopies
	case s.To.PGs != s.From.PGs && s.To.Rule == s.From.Rule:
		return plan.ChangesPGs
	default:
		return plan.MovesCopies
	}
}

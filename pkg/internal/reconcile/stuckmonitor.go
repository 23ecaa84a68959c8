package reconcile

import (
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

const (
	// stuckAfter is the age at which a monitor's operation counts as stuck. It is three times the age at which Ceph reports it.
	stuckAfter = 90 * time.Second
	// stuckRestartPause is the minimum time between two restarts, in case a restart does not help.
	stuckRestartPause = time.Hour
	// minStuckQuorum is the smallest quorum that can spare a monitor.
	minStuckQuorum = 3
)

// slowMonitor matches the summary of SLOW_OPS if it names one monitor and no other daemon. Ceph reports this only as text.
var slowMonitor = regexp.MustCompile(`oldest one blocked for (\d{1,9}) sec, mon\.(\S+) has slow ops`)

// StuckMonitor finds a monitor that has to be restarted. A monitor tracks each request until it has been answered, and Ceph drops some
// requests without an answer. The monitor then reports SLOW_OPS until it restarts, which hides real slow operations. The zero value is
// ready to use; calls must not overlap.
type StuckMonitor struct {
	restarted time.Time
}

// Suspects reports whether a status calls for a fresh look.
func (m *StuckMonitor) Suspects(s cephadmin.Status, now time.Time) bool {
	id, _ := m.slow(s, now)
	return id != ""
}

// Find returns the ID of the monitor to restart, or "". The caller checks that the cluster tolerates a restart.
func (m *StuckMonitor) Find(s cephadmin.Status, now time.Time) string {
	if id, age := m.slow(s, now); age >= stuckAfter {
		return id
	}
	return ""
}

// Restarting records that the caller restarts the monitor.
func (m *StuckMonitor) Restarting(now time.Time) { m.restarted = now }

func (m *StuckMonitor) slow(s cephadmin.Status, now time.Time) (id string, age time.Duration) {
	check := s.Health.Checks["SLOW_OPS"]
	match := slowMonitor.FindStringSubmatch(check.Summary.Message)
	if match == nil || check.Muted || len(s.Quorum) < minStuckQuorum || now.Sub(m.restarted) < stuckRestartPause {
		return "", 0
	}
	seconds, _ := strconv.Atoi(match[1]) // the expression allows only small numbers
	return match[2], time.Duration(seconds) * time.Second
}

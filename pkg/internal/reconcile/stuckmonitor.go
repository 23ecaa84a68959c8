package reconcile

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/internal/cephadmin"
)

const (
	// stuckAfter is the age at which a monitor's operation counts as stuck. It is three times the age at which Ceph reports it.
	stuckAfter = 90 * time.Second
	// stuckRestartPause is the minimum time between two restarts of one monitor, in case a restart does not help.
	stuckRestartPause = time.Hour
	// stuckReportDelay is the minimum time between the restarts of different monitors, after which Ceph's report is current again.
	stuckReportDelay = time.Minute
	// minStuckQuorum is the smallest quorum that can spare a monitor.
	minStuckQuorum = 3
)

// slowMonitors matches the summary of SLOW_OPS if it names only monitors. Ceph reports this only as text.
var slowMonitors = regexp.MustCompile(`blocked for (\d{1,9}) sec, (?:daemons \[)?(mon\.[\w-]+(?:,mon\.[\w-]+)*)\]? ha(?:s|ve) slow ops`)

// StuckMonitor finds a monitor that has to be restarted. A monitor tracks each request until it has been answered, and Ceph drops some
// requests without an answer, for example a log message that is forwarded while a monitor joins. The monitor then reports SLOW_OPS until
// it restarts, which hides real slow operations. The zero value is ready to use; calls must not overlap.
type StuckMonitor struct {
	last      time.Time            // the last restart of any monitor
	restarted map[string]time.Time // by monitor ID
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
func (m *StuckMonitor) Restarting(id string, now time.Time) {
	if m.restarted == nil {
		m.restarted = map[string]time.Time{}
	}
	m.last, m.restarted[id] = now, now
}

// slow returns a monitor with slow operations that may be restarted, and the age of the oldest operation on any monitor.
func (m *StuckMonitor) slow(s cephadmin.Status, now time.Time) (id string, age time.Duration) {
	check := s.Health.Checks["SLOW_OPS"]
	match := slowMonitors.FindStringSubmatch(check.Summary.Message)
	if match == nil || check.Muted || len(s.Quorum) < minStuckQuorum || now.Sub(m.last) < stuckReportDelay {
		return "", 0
	}
	names := strings.Split(match[2], ",")
	if len(names) >= len(s.Quorum) { // the monitors are probably overloaded, and a restart would add to that
		return "", 0
	}
	seconds, _ := strconv.Atoi(match[1]) // the expression allows only small numbers
	for _, name := range names {
		if id := strings.TrimPrefix(name, "mon."); now.Sub(m.restarted[id]) >= stuckRestartPause {
			return id, time.Duration(seconds) * time.Second
		}
	}
	return "", 0
}

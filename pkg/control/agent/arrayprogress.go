package agent

import (
	"context"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

// markInterval is how often the progress of a degraded array is recorded. A change in the number of missing members is recorded at once.
const markInterval = time.Minute

// mark holds the state of an array when its progress was last recorded.
type mark struct {
	degraded int
	at       time.Time
	err      string // the last error
}

// Mark records the progress of degraded arrays, so that an outdated member can be recognized later. A disk that was absent has no record of
// the writes that it missed. It would serve stale data if, after a reboot, the array were assembled from that member alone. Calls must not
// overlap.
func (m *Monitor) Mark(context.Context) {
	marks := map[string]mark{}
	for _, a := range m.Sight().Arrays {
		if !a.Runs || a.Array.Degraded == 0 {
			continue
		}
		last := m.marks[a.Want.UUID]
		if last.degraded != a.Array.Degraded || m.Now().Sub(last.at) >= markInterval {
			last = m.mark(a, last.err)
		}
		marks[a.Want.UUID] = last
	}
	m.marks = marks
}

// mark records the progress of one array. A repeated error is logged once.
func (m *Monitor) mark(a ArraySight, output string) mark {
	now := mark{degraded: a.Array.Degraded, at: m.Now()}
	if err := m.Remember(a.Array); err != nil {
		now.err = err.Error()
		if now.err != output {
			m.Log.Warn("cannot save the md event count of a RAID array", logging.KeyName, a.Name, logging.KeyError, err)
		}
	}
	return now
}

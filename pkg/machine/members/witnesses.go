package members

import "time"

// Witnesses chooses how many machines must report an OSD as failed before the monitors mark it down. Two keep one machine with a broken
// network from taking the others' OSDs down. Two are possible only while a third machine has working OSDs.
//
// The zero value is ready to use. It is not safe for concurrent use.
type Witnesses struct {
	active map[string]time.Time // when each machine last had a working OSD
}

const (
	// StaleReport is how long after the heartbeat grace the monitors keep a report that too few machines have confirmed.
	StaleReport = 60 * time.Second
	// witnessMemory lets the reports of a failed machine expire before one machine's report is enough. The monitors keep them after they
	// have marked the reporter down. It allows for the time that the failure takes to be noticed.
	witnessMemory = StaleReport + time.Minute
)

// Needed takes the machines that have a working OSD now, and returns the value of mon_osd_min_down_reporters.
func (w *Witnesses) Needed(working []string, now time.Time) int {
	if w.active == nil {
		w.active = map[string]time.Time{}
	}
	for name, last := range w.active {
		if now.Sub(last) > witnessMemory {
			delete(w.active, name)
		}
	}
	for _, name := range working {
		w.active[name] = now
	}
	if len(w.active) >= 3 && len(working) >= 2 {
		return 2
	}
	return 1
}

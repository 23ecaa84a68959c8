package supervisorapi

// Event is a line of progress.
type Event struct {
	Step  string  `json:"step,omitempty"`
	State string  `json:"state"` // one of the Event states below
	Text  string  `json:"text,omitempty"`
	Took  float64 `json:"took_seconds,omitempty"`
	// Locked is set in an EventFail if another process has the data directory's lock.
	Locked bool `json:"locked,omitempty"`
}

// States of an Event.
const (
	EventStart = "start"
	EventDone  = "done"
	EventSkip  = "skip" // there was nothing to do
	EventNote  = "note"
	EventReady = "ready" // the final event after a success
	EventFail  = "fail"  // the final event after a failure; Text has the cause and the next step
)

// DownRequest makes the supervisor stop everything and exit.
type DownRequest struct {
	Force bool `json:"force"`         // stop even while volumes are mounted
	Wipe  bool `json:"wipe"`          // also remove the directory with all data
	All   bool `json:"all,omitempty"` // stop all machines of the cluster
}

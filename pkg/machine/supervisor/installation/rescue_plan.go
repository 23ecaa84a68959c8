package installation

// RescueState is the progress of the last `holdfast rescue`.
type RescueState struct {
	Stage    string `json:"stage"`
	Token    string `json:"token"`
	SetAside string `json:"set_aside,omitempty"` // the name of the directory with the outdated files
	// KeepsMonitors is true if the monitors were current, and the rescue only restores keys or the directories of OSDs.
	KeepsMonitors bool `json:"keeps_monitors,omitempty"`
}

// The stages of a rescue. `up` refuses to start during the first two stages.
const (
	RescueMoving    = "moving"    // outdated files are being set aside
	RescueRestoring = "restoring" // any monitor store in the directory was written by the unfinished rescue
	RescueStarting  = "starting"  // the cluster has not been up since the rescue
	RescueDone      = "done"
)

// Interrupted reports whether a rescue has stopped before the cluster could start.
func (s RescueState) Interrupted() bool { return s.Stage == RescueMoving || s.Stage == RescueRestoring }

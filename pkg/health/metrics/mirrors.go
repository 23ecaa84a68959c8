package metrics

import "github.com/holdfast-storage/holdfast/pkg/health/statusapi"

var (
	mirrorLabels   = []string{"volume", "peer", "role"}
	mirrorComplete = Describe("holdfast_mirror_last_complete_timestamp_seconds",
		"Time of the data in a mirrored volume's newest complete copy; 0 if it has none.", mirrorLabels...)
	mirrorLate   = Describe("holdfast_mirror_late", "1 if the update of a volume's standby copy is overdue.", mirrorLabels...)
	mirrorFailed = Describe("holdfast_mirror_failed", "1 if the last transfer of a mirrored volume has failed.", mirrorLabels...)
)

// TellMirror sets the metrics of a mirror.
func TellMirror(v Values, m statusapi.Mirror) {
	v.Set(mirrorComplete, float64(max(0, m.Complete.Unix())), m.Volume, m.Peer, m.Role)
	v.Set(mirrorLate, Truth(m.Late), m.Volume, m.Peer, m.Role)
	v.Set(mirrorFailed, Truth(m.Error != ""), m.Volume, m.Peer, m.Role)
}

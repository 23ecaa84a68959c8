package statusapi

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// The roles of a mirrored volume.
const (
	MirrorPrimary = "primary" // it can be used, and is sent to the peer
	MirrorCopy    = "copy"
)

// MirrorPeer is another cluster.
type MirrorPeer struct {
	Name string `json:"name"`
	// Link is "connected", or else the reason.
	Link string `json:"link"`
}

// The values of Mirror.Replaced.
const (
	ReplacedHere   = "here"
	ReplacedAtPeer = "peer"
)

// Mirror describes a volume that is mirrored to another cluster, or the standby copy of one.
type Mirror struct {
	Volume string `json:"volume"`
	Type   string `json:"type"` // rbd or cephfs
	// Claim is NAMESPACE/NAME if the volume belongs to a claim, in this cluster or the other.
	Claim string `json:"claim,omitempty"`
	Peer  string `json:"peer"`
	Role  string `json:"role"`
	// Period is how often the volume is sent, such as "hourly".
	Period string `json:"period"`
	// Complete is the time of the data in the newest complete copy. It is zero if there is none. Snapshot has that data in this cluster.
	Complete time.Time `json:"complete,omitzero"`
	Snapshot string    `json:"snapshot,omitempty"`
	// Percent is the progress of an unfinished transfer, by its position in the volume.
	Percent *int `json:"percent,omitempty"`
	// Stalled replaces Percent while an unfinished transfer moves no data.
	Stalled bool `json:"stalled,omitempty"`
	// Compared is when the primary has last finished a comparison of the whole copy.
	Compared time.Time `json:"compared,omitzero"`
	// LastSent is the size of the last complete transfer from this cluster, or of its last part if it was resumed.
	LastSent storage.Bytes `json:"last_sent_bytes,omitempty"`
	// Used is the part of the peer's space that a copy and its snapshots occupy.
	Used storage.Bytes `json:"used_bytes,omitempty"`
	Late bool          `json:"late,omitempty"`
	// Diverged is set while both clusters have a primary.
	Diverged bool `json:"diverged,omitempty"`
	// Replaced is "here" or "peer" while they have diverged: the side whose volume is outdated by the other's forced promotion.
	Replaced string `json:"replaced,omitempty"`
	// Released is set for a primary whose mounts, share and schedules wait for `mirror promote`.
	Released bool `json:"released,omitempty"`
	// HandingOver is set for a primary while it sends its last changes for a promotion at the peer.
	HandingOver bool `json:"handing_over,omitempty"`
	// Locked is set for an encrypted copy that needs the other cluster's passphrase.
	Locked bool `json:"locked,omitempty"`
	// Unsent names the snapshot with the writes that the peer had not received when this volume became a copy.
	Unsent string `json:"unsent_snapshot,omitempty"`
	// Omitted counts the device files that the last transfer from this cluster could not copy.
	Omitted int    `json:"omitted_devices,omitempty"`
	Error   string `json:"error,omitempty"`
	// Successor names the copy of the newer volume that has taken this one's name at the peer.
	Successor string `json:"successor,omitempty"`
	// Note explains why a copy gets no more updates.
	Note string `json:"note,omitempty"`
}

// Divergence continues a sentence about a volume that is a primary in both clusters.
func (m Mirror) Divergence() string {
	switch m.Replaced {
	case ReplacedHere:
		return "was replaced by its copy at " + m.Peer + ", which was promoted with force: writes here do not reach that one"
	case ReplacedAtPeer:
		return "has replaced the one at " + m.Peer + ", which is still a primary: nothing is mirrored until it becomes the copy"
	}
	return "is a primary here and at " + m.Peer + ", and neither gets the other's writes"
}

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
	// LastSent is the size of the last complete transfer from this cluster, or of its last part if it was resumed.
	LastSent storage.Bytes `json:"last_sent_bytes,omitempty"`
	// Used is the part of the peer's space that a copy and its snapshots occupy.
	Used storage.Bytes `json:"used_bytes,omitempty"`
	Late bool          `json:"late,omitempty"`
	// Diverged is set while both clusters have a primary.
	Diverged bool `json:"diverged,omitempty"`
	// Locked is set for an encrypted copy that needs the other cluster's passphrase.
	Locked bool `json:"locked,omitempty"`
	// Unsent names the snapshot with the writes that the peer had not received when this volume became a copy.
	Unsent string `json:"unsent_snapshot,omitempty"`
	// Omitted counts the device files that the last transfer from this cluster could not copy.
	Omitted int    `json:"omitted_devices,omitempty"`
	Error   string `json:"error,omitempty"`
	// Note explains why a copy gets no more updates.
	Note string `json:"note,omitempty"`
}

// Package storage defines the value types that all of Holdfast shares: sizes, IDs and volumes. Named types prevent mix-ups, such as passing
// a pool's name as a volume's. It imports only the standard library.
package storage

// ClusterID names a Ceph cluster in the cluster map; at most 40 bytes of letters,
// digits, '-' and '_' (it is a part of every volume handle).
type ClusterID string

// NodeID is a node's identifier in CSI; at most 192 bytes.
type NodeID string

// Driver is one of the two CSI drivers.
type Driver string

// The drivers' names in Kubernetes.
const (
	RBD    Driver = "rbd.csi.holdfast.io"
	CephFS Driver = "cephfs.csi.holdfast.io"
)

// Secret is a Ceph key or another value that must never be printed. It always formats as "[secret]"; only Reveal returns the value.
type Secret struct{ value string }

// NewSecret wraps value.
func NewSecret(value string) Secret { return Secret{value} }

// Reveal returns the value itself.
func (s Secret) Reveal() string { return s.value }

// String, GoString and MarshalText hide the value.
func (s Secret) String() string { return "[secret]" }

// GoString hides the value from %#v.
func (s Secret) GoString() string { return "[secret]" }

// MarshalText hides the value from encoders (slog's and JSON's among them).
func (s Secret) MarshalText() ([]byte, error) { return []byte("[secret]"), nil }

// Condition is a volume's health, with a one-sentence description.
type Condition struct {
	Abnormal bool
	Message  string
	Copy     CopyState // empty unless the storage copies a source into the volume in the background
}

// CopyState is the state of a copy that the storage makes in the background.
type CopyState string

// States of a copy.
const (
	CopyPending CopyState = "pending" // it waits for other copies
	CopyRunning CopyState = "running"
)

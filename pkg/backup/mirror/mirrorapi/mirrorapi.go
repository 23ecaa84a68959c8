// Package mirrorapi has the calls about mirrors that the CLI sends to the supervisor's socket.
package mirrorapi

import (
	"encoding/json"
	"regexp"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// The calls.
const (
	Status  jsonrpc.Method[jsonrpc.None, Overview]  = "/v1/mirror/status"
	Invite  jsonrpc.Method[PeerRequest, Invitation] = "/v1/mirror/invite"
	Connect jsonrpc.Method[PeerRequest, Peer]       = "/v1/mirror/connect"
	Set     jsonrpc.Method[PeerRequest, Change]     = "/v1/mirror/set"
	Remove  jsonrpc.Method[PeerRequest, Overview]   = "/v1/mirror/remove" // returns the peer and its mirrors

	Protect jsonrpc.Method[VolumeRequest, []statusapi.Mirror] = "/v1/mirror/protect"
	Unlock  jsonrpc.Method[UnlockRequest, statusapi.Mirror]   = "/v1/mirror/unlock"
	Run     jsonrpc.Stream[VolumeRequest, statusapi.Mirror]   = "/v1/mirror/run"
	Promote jsonrpc.Stream[VolumeRequest, Outcome]            = "/v1/mirror/promote"
	Demote  jsonrpc.Stream[VolumeRequest, Outcome]            = "/v1/mirror/demote"
	Release jsonrpc.Stream[VolumeRequest, Outcome]            = "/v1/mirror/release"
)

// NoPeer stops a volume's mirror.
const NoPeer = "none"

// DefaultPort is the port on which a cluster that invites listens.
const DefaultPort = "7490"

// PeerRequest adds or changes a peer. A setting that is nil keeps its value, or gets the default.
type PeerRequest struct {
	Name    string `json:"name"`
	Replace bool   `json:"replace,omitempty"`
	DryRun  bool   `json:"dry_run,omitempty"`
	Listen  string `json:"listen,omitempty"`
	// Address is where the cluster that connects reaches the one that invites.
	Address string `json:"address,omitempty"`
	Token   []byte `json:"token,omitempty"`
	Owner   string `json:"-"` // the UID of a MirrorPeer

	Space          *storage.Bytes  `json:"space,omitempty"`
	Keep           *retention.Rule `json:"keep,omitempty"`
	BandwidthLimit *storage.Bytes  `json:"bandwidth_limit,omitempty"`
	SendsKeys      *bool           `json:"sends_keys,omitempty"`
	SendsPasswords *bool           `json:"sends_passwords,omitempty"`
}

// Peer is another cluster.
type Peer struct {
	Name string `json:"name"`
	// Machine is the machine of this cluster that has the link.
	Machine   string   `json:"machine"`
	LinkID    string   `json:"-"`
	Owner     string   `json:"-"`
	Listen    string   `json:"listen,omitempty"`
	Addresses []string `json:"addresses,omitempty"`
	// InvitedUntil is set until the peer has connected.
	InvitedUntil time.Time `json:"invited_until,omitzero"`
	// Link is "connected", or else the reason.
	Link string `json:"link"`

	// Space limits the peer's copies with their snapshots, before replication. Keep is the rule for those snapshots.
	Space storage.Bytes `json:"space_bytes"`
	Used  storage.Bytes `json:"used_bytes"`
	Keep  string        `json:"keep"`
	// AcceptsVolumes is false if the peer may only send back the volumes that it got from this cluster.
	AcceptsVolumes bool          `json:"accepts_volumes"`
	BandwidthLimit storage.Bytes `json:"bandwidth_limit,omitempty"`
	// SendsKeys lets the peer unlock its copies of encrypted volumes. SendsPasswords gives it the password hashes of their shares' users.
	SendsKeys      bool `json:"sends_keys,omitempty"`
	SendsPasswords bool `json:"sends_passwords,omitempty"`
}

// Connected is the value of Peer.Link for a link that works.
const Connected = "connected"

// Change is a peer with its new settings.
type Change struct {
	Peer

	KeepsLess bool `json:"keeps_less,omitempty"`
}

// Invitation is a peer that has yet to connect.
type Invitation struct {
	Peer

	Token string `json:"token"`
}

// Overview has the peers and the mirrors of a cluster.
type Overview struct {
	Peers   []Peer             `json:"peers"`
	Mirrors []statusapi.Mirror `json:"mirrors"`
	// Stopped lists the stopped mirrors that still have the snapshot from which they would continue.
	Stopped []statusapi.Mirror `json:"stopped,omitempty"`
}

// VolumeRequest names a volume.
type VolumeRequest struct {
	Consent // for Promote

	Volume  string `json:"volume"`
	Peer    string `json:"peer,omitempty"` // for Protect
	Force   bool   `json:"force,omitempty"`
	DryRun  bool   `json:"dry_run,omitempty"`
	Compare bool   `json:"compare,omitempty"` // for Run
	// Driver is needed only if both drivers have a volume of that name.
	Driver storage.Driver `json:"driver,omitempty"`

	// The operator sets these. With AcceptPrimary, a promotion can be repeated.
	AcceptPrimary bool       `json:"-"`
	Claim         *Claim     `json:"-"`
	Protection    Protection `json:"-"`
}

// Protection has the settings of the VolumeProtection that has started a mirror, or adopted a promoted one.
type Protection struct {
	Owner       string         `json:"owner"`
	Schedule    retention.Rule `json:"schedule"`
	IsSuspended bool           `json:"suspended,omitempty"`
	// Trigger requests a transfer with each new value.
	Trigger string `json:"trigger,omitempty"`
}

// Claim describes a PersistentVolumeClaim well enough to create it in another cluster.
type Claim struct {
	backup.Claim

	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

var claimName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$`)

// IsValid checks a peer's claim. The operator checks the labels before it uses them.
func (c Claim) IsValid() bool {
	text, _ := json.Marshal(c) // it has only strings
	return claimName.MatchString(c.Namespace) && claimName.MatchString(c.Name) && len(text) <= 16<<10
}

// Details is what the operator needs of a mirror.
type Details struct {
	statusapi.Mirror

	// WasNeverACopy is set for a volume of this cluster that has not failed over.
	WasNeverACopy bool

	ID         string
	Driver     storage.Driver
	Of         *Claim
	Protection Protection
	History    []Snapshot // oldest first

	IsStopped, HasPeer bool
}

// Snapshot is a complete state of a mirrored volume.
type Snapshot struct {
	Name     string
	Time     time.Time
	IsUnsent bool
}

// UnlockRequest has the passphrases that the other cluster may have used.
type UnlockRequest struct {
	Volume      string   `json:"volume"`
	Passphrases [][]byte `json:"passphrases"`
}

package installation

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/clusterversion"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pki"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/daemon"
)

// AgentName returns the name under which the coordinators know this node. It differs from the host's name if that name is reserved.
func (s *State) AgentName() string {
	if s.NodeName == string(pki.Coordinator) {
		return s.NodeName + "-node"
	}
	return s.NodeName
}

// chooseAgent records whether the user wants the agent to run. If wanted is nil, the previous choice is kept.
func (s *State) chooseAgent(wanted *bool) {
	if wanted != nil {
		s.Agent, s.NoAgent = *wanted, !*wanted
	}
}

// ClientStateVersion is the version of a client's cluster.json. Older programs refuse it, and so never create a cluster in the directory.
const ClientStateVersion = 2

// HasReturnedOSDs reports whether the machine found OSDs on its disks when it joined.
func (s *State) HasReturnedOSDs() bool {
	return slices.ContainsFunc(s.OSDs, func(o OSDState) bool { return o.Returned })
}

// HasEncryptedOSDs reports whether the machine was set up with --encrypt.
func (s *State) HasEncryptedOSDs() bool {
	return slices.ContainsFunc(s.OSDs, func(o OSDState) bool { return o.Encrypted })
}

// IsEncrypting reports whether the first start still creates encrypted OSDs. The agent must not open them meanwhile.
func (s *State) IsEncrypting() bool {
	return slices.ContainsFunc(s.OSDs, func(o OSDState) bool { return o.Encrypted && !o.HasStarted })
}

// MissingParts lists the essential files that are missing from a cluster that has been up before.
func (s *State) MissingParts(dir string) (missing []string) {
	paths := config.Paths{Dir: dir}
	if _, err := os.Stat(paths.BootKeyring()); err != nil {
		missing = append(missing, paths.BootKeyring())
	}
	for _, r := range s.Daemons() {
		if (r.Kind == config.Mon || r.Kind == config.OSD) && !daemon.Made(paths, r) {
			missing = append(missing, paths.Data(r))
		}
	}
	return missing
}

// State is cluster.json: the settings that the first `up` chose. It contains no secrets.
type State struct {
	config.Identity
	Address  string        `json:"ceph_address"`
	NodeName string        `json:"node_name"`
	Mons     []MonState    `json:"mons"`
	PortLow  int           `json:"port_low"`
	PortHigh int           `json:"port_high"`
	OSDs     []OSDState    `json:"osds"`
	OSDSize  storage.Bytes `json:"osd_size_bytes"`
	Agent    bool          `json:"agent,omitempty"` // the user asked for the agent
	// NoAgent means that the user asked for no agent. If neither Agent nor NoAgent is set, the agent runs unless another agent is running.
	NoAgent bool `json:"no_agent,omitempty"`
	// Coordinators is empty in a cluster of an older version, until its next `up`.
	Coordinators []CoordinatorState `json:"coordinators,omitempty"`
	S3           *GatewayState      `json:"s3,omitempty"`     // nil if a gateway was never requested
	Formed       bool               `json:"formed"`           // startup has completed once
	Wiping       bool               `json:"wiping,omitempty"` // `down --wipe` has started
	Rescue       RescueState        `json:"rescue,omitzero"`
	// FormerAddresses are the cluster's earlier addresses, which may still appear in the raft log and in listen addresses.
	FormerAddresses []string    `json:"former_addresses,omitempty"`
	Moving          bool        `json:"moving,omitempty"` // the monitors' stores may still have a former address
	Kept            KeptAddress `json:"kept_address,omitzero"`

	// Encrypted makes the daemons encrypt their traffic whenever their address is not loopback. A member has the setting in its roster.
	Encrypted bool `json:"encrypted,omitempty"`

	Replaced bool `json:"-"` // the file has the state for the next supervisor, and must not be written again
}

// KeptAddress is a former address on which the monitors still listen, for the volumes that were attached before the cluster moved.
type KeptAddress struct {
	Address string    `json:"address"`
	Since   time.Time `json:"since"`
}

// UnassignedOSD is the ID of a joining machine's OSD until the monitors have chosen one.
const UnassignedOSD = -1

// MonState is a monitor's name and ports.
type MonState struct {
	ID string `json:"id"`
	V2 int    `json:"v2_port"`
	V1 int    `json:"v1_port"`
}

// OSDState is an OSD's identity and the location of its data.
type OSDState struct {
	ID   int    `json:"id"`
	UUID string `json:"uuid"`
	Disk string `json:"disk,omitempty"` // a by-id or by-path name; empty if the OSD is in a file
	// DiskID is the WWN or serial number that the disk had when it was chosen, with a prefix that names the ID's source. It is empty if the
	// disk has neither. The ID is needed because the path in the Disk field may identify only a slot.
	DiskID string `json:"disk_id,omitempty"`
	// Taken is saved after the disk was found blank and before the first write to it. From then on, a store on the disk that has this OSD's
	// UUID may be finished or recreated.
	Taken bool `json:"taken,omitempty"`
	// HandedOver is set when the agent starts to remove or expand the OSD. If the OSD still exists at the next `up`, the supervisor manages it
	// again. A removed OSD stays listed, because the cluster's settings depend on its original number of OSDs.
	HandedOver bool `json:"handed_over,omitempty"`
	// Returned marks an OSD that a reinstalled machine found on its disks when it joined. It starts as handed over, so that no version
	// ever creates its store.
	Returned bool `json:"returned,omitempty"`
	// Encrypted marks an OSD of --encrypt. It is handed over from the start. HasStarted is set once it has been up.
	Encrypted  bool `json:"encrypted,omitempty"`
	HasStarted bool `json:"has_started,omitempty"`
}

// LoadState reads cluster.json. It returns fault.NotFound if the file does not exist, and fault.Invalid if the file was not written by
// Holdfast or was written by a later version.
func LoadState(dir string) (*State, error) {
	id, err := config.ReadIdentity(dir)
	if err != nil {
		return nil, err
	}
	path := config.StateFile(dir)
	if id.Version > int(clusterversion.Current) {
		return nil, fault.New(fault.Invalid,
			"%s was written by a newer holdfast (format version %d, this program supports %d): use the newer holdfast",
			path, id.Version, clusterversion.Current)
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read cluster state: %w", err)
	}
	var state State
	if err := json.Unmarshal(data, &state); err != nil {
		return nil, fault.New(fault.Invalid, "%s: %w", path, err)
	}
	return &state, nil
}

// Save writes cluster.json. While the supervisor runs, use Installation.Update.
func (s *State) Save(dir string) error {
	if s.Replaced {
		return fault.New(fault.Unavailable, "the supervisor is restarting: try again")
	}
	return document.RewriteFile(config.StateFile(dir), s, 0o644)
}

// EncryptsNetwork reports whether the daemons of a single machine use Ceph's secure mode now. On loopback, that would only cost speed.
func (s *State) EncryptsNetwork() bool { return s.Encrypted && !IsLoopback(s.Address) }

// Config derives the daemons' configuration.
func (s *State) Config(dir string) config.Config {
	c := config.Config{
		FSID: s.FSID, Paths: config.Paths{Dir: dir}, Address: s.Address,
		PortLow: s.PortLow, PortHigh: s.PortHigh, OSDs: len(s.OSDs), OSDSize: s.OSDSize, NodeName: s.NodeName,
	}
	for _, m := range s.Mons {
		c.Monitors = append(c.Monitors, config.Monitor{Ref: config.Ref{Kind: config.Mon, ID: m.ID}, V2: m.V2, V1: m.V1})
	}
	return c
}

// MgrRef returns the mgr of a single machine. One mgr and one MDS are enough, because a restart takes a second.
func MgrRef() config.Ref { return config.Ref{Kind: config.Mgr, ID: "x"} }

// MDSRef returns the MDS of a single machine.
func MDSRef() config.Ref { return config.Ref{Kind: config.MDS, ID: "a"} }

// OwnOSDs returns the OSDs that the supervisor creates, starts and stops.
func (s *State) OwnOSDs() []OSDState {
	return slices.DeleteFunc(slices.Clone(s.OSDs), func(o OSDState) bool { return o.HandedOver || o.ID == UnassignedOSD })
}

// Daemons lists Ceph's daemons in the order in which they start.
func (s *State) Daemons() []config.Ref {
	var list []config.Ref
	for _, m := range s.Mons {
		list = append(list, config.Ref{Kind: config.Mon, ID: m.ID})
	}
	list = append(list, MgrRef())
	for _, o := range s.OwnOSDs() {
		list = append(list, config.OSDRef(o.ID))
	}
	return append(list, MDSRef())
}

// Package agentapi is the API of a node's agent: JSON over HTTP on a unix socket that only the agent's user can open. It contains the
// message types and a client. It is pure Go, so that the CLI can import it.
package agentapi

import (
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/health"
)

// ErrNoCluster is returned for a request about OSDs on a machine without a cluster.
var ErrNoCluster = errors.New("no cluster exists")

// Socket returns the path of the API socket of the agent with the data directory dir.
func Socket(dir string) string { return config.Paths{Dir: dir}.AgentSocket() }

// Paths of the API. Operations on a plan are at PathPlans/ID/VERB.
const (
	PathStatus    = "/v1/status"    // GET: Status
	PathInventory = "/v1/inventory" // GET: Inventory
	PathPlans     = "/v1/plans"     // GET returns []Plan; POST proposes a plan.Plan, returns Plan
	PathWatch     = "watch"         // GET PathPlans/ID/watch: one executor.Status per line, until the plan stops
)

// Paths of the API for OSDs.
const (
	PathOSDs = "/v1/osds" // GET: []OSD
	// A POST of an OSDRequest to PathOSDPlan returns a Plan. Unless the request is a dry run, the plan is also stored for approval.
	PathOSDPlan  = "/v1/osds/plan"
	PathActivate = "/v1/osds/activate" // POST: []int, the OSDs that were started
)

// RemoveWithoutDB is the operation that removes all OSDs of the node whose DB device is missing.
const RemoveWithoutDB = "remove-without-db"

// OSDRequest requests a plan for an OSD.
type OSDRequest struct {
	Do      string `json:"do"`                // prepare, adopt, grow, remove, replace, or RemoveWithoutDB
	Disk    string `json:"disk,omitempty"`    // for prepare, adopt and replace (the new disk): its ID, WWN or serial number
	ID      int    `json:"id"`                // for grow, remove and replace
	Class   string `json:"class,omitempty"`   // device class of a new OSD; "" lets Ceph choose
	Encrypt bool   `json:"encrypt,omitempty"` // encrypt a new OSD, even if it inherits no encryption
	Plain   bool   `json:"plain,omitempty"`   // do not let a new OSD inherit the encryption of the machine's OSDs
	Wipe    string `json:"wipe,omitempty"`    // the token that allows wiping the old disk
	Why     string `json:"why,omitempty"`     // for remove and replace: the OSD's problem, shown to the approver
	DryRun  bool   `json:"dry_run,omitempty"` // do not store the plan

	MoreDisks []string `json:"more_disks,omitempty"` // for prepare: further disks, named like Disk
	// Expand lets the coordinators move the data, and the plan of prepare continue until the pools use the disk. With KeepCopies, the disk
	// only adds space.
	Expand     bool `json:"expand,omitempty"`
	KeepCopies bool `json:"keep_copies,omitempty"`

	DB     string        `json:"db,omitempty"`            // for a new OSD: the device for its DB, named like Disk
	DBSize storage.Bytes `json:"db_size_bytes,omitempty"` // the DB's size on a whole disk; 0 means the default
}

// NewDisk is an OSDRequest like "replace", which also works if the new OSD has to be added before the old one is removed.
const NewDisk = "new-disk"

// OSD is an OSD on one of this node's disks. It may belong to another cluster.
type OSD struct {
	ID     int            `json:"id"` // -1 if neither the label nor the cluster provides the ID
	UUID   string         `json:"uuid,omitempty"`
	Disk   storage.DiskID `json:"disk,omitempty"`
	Device string         `json:"device,omitempty"` // the current kernel name
	Size   storage.Bytes  `json:"size_bytes"`
	// This is the part of the disk that the OSD uses. It is less than Size after the disk has grown, and 0 if unknown.
	Used      storage.Bytes `json:"used_bytes,omitempty"`
	Class     string        `json:"device_class,omitempty"`
	Encrypted bool          `json:"encrypted,omitempty"`
	State     string        `json:"state"` // up, down, removed (no longer in the cluster), foreign, claim (the operator manages it)
	In        bool          `json:"in"`
	Running   bool          `json:"running"`
	FSID      string        `json:"fsid"`
	Keeper    string        `json:"keeper,omitempty"` // the process that starts the OSD

	DB        storage.DiskID `json:"db,omitempty"`         // the partition or logical volume with the OSD's DB, if separate
	DBMissing bool           `json:"db_missing,omitempty"` // the OSD has a separate DB device that is not on this node
}

// The processes that start OSDs.
const (
	KeeperAgent      = "agent"
	KeeperSupervisor = "supervisor"
)

// Verb is an operation on a plan.
type Verb string

// The verbs.
const (
	Propose Verb = "propose"
	Approve Verb = "approve"
	Pause   Verb = "pause"   // slow copying to a minimum, and start no further step
	Resume  Verb = "resume"  // continue a paused, cancelled or failed plan
	Cancel  Verb = "cancel"  // stop before the next step; remove a proposal
	Abandon Verb = "abandon" // abandon permanently; the next plan starts from the state that this one left
)

// Order is the request body of a verb.
type Order struct {
	// Token is the plan's approval token, for approve and abandon.
	Token string `json:"token,omitempty"`
}

// Plan is a plan and its status.
type Plan struct {
	Plan       plan.Plan       `json:"plan"`
	Status     executor.Status `json:"status"`
	Pausing    bool            `json:"pausing,omitempty"`    // a pause was requested
	Cancelling bool            `json:"cancelling,omitempty"` // a cancellation was requested
	Error      string          `json:"error,omitempty"`      // why the plan cannot be read or run
}

// Inventory lists the node's disks.
type Inventory struct {
	Generation uint64         `json:"generation"` // grows with every change of Disks
	Scanned    time.Time      `json:"scanned"`    // when the last full scan finished
	Disks      []storage.Disk `json:"disks"`
	// Health is only set in reports to the coordinators.
	Health *Health `json:"health,omitempty"`
}

// Health is the result of a node's health checks.
type Health struct {
	Checks  []health.Check `json:"checks"`
	Partial bool           `json:"partial,omitempty"` // see Status.Partial
}

// Health returns the health checks of the status.
func (s Status) Health() Health { return Health{Checks: s.Checks, Partial: s.Partial} }

// Status holds the data that `holdfast agent status` shows.
type Status struct {
	Version string `json:"version"`
	Node    string `json:"node"`
	DataDir string `json:"data_dir"`
	// Term is the highest term seen in any order from a coordinator. It is 0 if there have only been local orders.
	Term uint64 `json:"term"`
	// Coordinated means that coordinators control the node, and the socket accepts no orders.
	Coordinated bool `json:"coordinated,omitempty"`
	// Waiting gives the reason why the agent cannot run plans now, or "".
	Waiting    string         `json:"waiting,omitempty"`
	Running    plan.ID        `json:"running,omitempty"`
	Generation uint64         `json:"generation"` // the inventory's generation
	Scanned    time.Time      `json:"scanned"`
	Disks      int            `json:"disks"`
	Free       int            `json:"free"`
	MetricsURL string         `json:"metrics_url,omitempty"`
	Checks     []health.Check `json:"checks"`
	// Partial means that the agent has not examined all disks and arrays since it started, so Checks may be incomplete.
	Partial bool `json:"partial,omitempty"`
	// Proposed lists the plans that wait for approval.
	Proposed []Proposal `json:"proposed,omitempty"`
}

// Proposal is a plan that waits for approval.
type Proposal struct {
	ID      plan.ID `json:"id"`
	Subject string  `json:"subject"`
	What    string  `json:"what"`
}

// Package volumeapi is the administrative API of the CSI controller process, for operations that CSI has no calls for: JSON over HTTP on a
// private unix socket. It contains the message types and a client. It is pure Go, so that the CLI can import it.
package volumeapi

import (
	"path/filepath"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Socket returns the path of the API of the single-machine cluster in dir.
func Socket(dir string) string { return filepath.Join(dir, "csi", "admin.sock") }

// Paths of the API.
const (
	PathRecords       = "/v1/records"        // GET, with an optional Query: Inventory
	PathCounts        = "/v1/counts"         // GET: Counts
	PathOrphans       = "/v1/orphans"        // GET: Orphans
	PathDeleteOrphans = "/v1/orphans/delete" // POST takes a DeleteRequest, returns []Deletion
	PathSummary       = "/v1/summary"        // GET: Summary of both drivers
	PathPending       = "/v1/pending"        // GET ?name=: []Pending
	PathRewrap        = "/v1/rewrap"         // POST takes a RewrapRequest, returns Rewrapped
	PathCheckKey      = "/v1/check-key"      // POST takes a RewrapRequest, returns {}
	PathSparsify      = "/v1/sparsify"       // POST takes a VolumeRequest, returns Reclaimed
	PathTrim          = "/v1/trim"           // POST takes a VolumeRequest, returns Reclaimed
	PathAdoptable     = "/v1/adoptable"      // GET: Adoptables
	PathUnpublish     = "/v1/unpublish"      // POST takes an UnpublishRequest, returns {}
)

// Inventory lists all records of the controller.
type Inventory struct {
	Records  []Record `json:"records"`
	Problems []string `json:"problems,omitempty"` // errors that made the list incomplete
}

// Record is a volume or a snapshot, including one that is being created or deleted.
type Record struct {
	Kind       string            `json:"kind"` // "volume" or "snapshot"
	Driver     storage.Driver    `json:"driver"`
	Cluster    storage.ClusterID `json:"cluster"`
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	State      string            `json:"state"` // "creating", "ready" or "deleting"
	Bytes      storage.Bytes     `json:"bytes"`
	Block      bool              `json:"block,omitempty"`
	Claim      *Claim            `json:"claim,omitempty"`
	Origin     *Origin           `json:"origin,omitempty"` // the source of the volume or snapshot
	Nodes      []Node            `json:"nodes,omitempty"`
	Fences     []Fence           `json:"fences,omitempty"`
	Encryption string            `json:"encryption,omitempty"` // id of the KMS; "": not encrypted
	Created    time.Time         `json:"created"`
	Backend    string            `json:"backend"`           // the image, subvolume or snapshot as Ceph knows it
	Adopted    bool              `json:"adopted,omitempty"` // ceph-csi created the volume or snapshot
	Context    map[string]string `json:"context,omitempty"` // a volume's context, as in its PersistentVolume
	Work       *Work             `json:"work,omitempty"`
	Condition  *Condition        `json:"condition,omitempty"` // only if a Query requested it
	Parameters map[string]string `json:"parameters,omitempty"`
	Earlier    []string          `json:"earlier,omitempty"` // the IDs that the volume had before rollbacks
	// RollbackTo is the ID of the snapshot that an unfinished rollback returns to.
	RollbackTo string `json:"rollback_to,omitempty"`
	// Tenure is nil if several nodes have the volume, or if nothing is known.
	Tenure *Tenure `json:"tenure,omitempty"`
}

// Tenure is a period in which only one node has had access to a volume, and was never fenced.
type Tenure struct {
	Node   string    `json:"node"`
	Since  time.Time `json:"since"`
	Latest time.Time `json:"latest"` // when the node last got or released the volume
}

// Adoptables lists the volumes in ceph-csi's journals.
type Adoptables struct {
	Volumes  []Adoptable `json:"volumes"`
	Problems []string    `json:"problems,omitempty"` // errors that made the list incomplete
}

// Adoptable describes a volume that ceph-csi created.
type Adoptable struct {
	Driver  storage.Driver    `json:"driver"`
	Cluster storage.ClusterID `json:"cluster"`
	ID      string            `json:"id"` // ceph-csi's handle; its cluster ID may be an alias of the cluster
	Name    string            `json:"name,omitempty"`
	Bytes   storage.Bytes     `json:"bytes,omitempty"`
	Where   string            `json:"where,omitempty"`   // pool, or file system and group
	Backend string            `json:"backend,omitempty"` // the image or subvolume
	Adopted bool              `json:"adopted"`           // the volume has been used through Holdfast
	Refused string            `json:"refused,omitempty"` // why the volume cannot be adopted; empty if it can be
}

// Claim holds the Kubernetes names of a volume or snapshot.
type Claim struct {
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name,omitempty"`   // the name of the PersistentVolumeClaim or VolumeSnapshot
	Volume    string `json:"volume,omitempty"` // the name of the PersistentVolume or VolumeSnapshotContent
}

// String returns NAMESPACE/NAME.
func (c *Claim) String() string {
	switch {
	case c == nil || c.Name == "":
		return ""
	case c.Namespace == "":
		return c.Name
	}
	return c.Namespace + "/" + c.Name
}

// Called reports whether name matches either the claim's NAMESPACE/NAME or the name of its volume.
func (c *Claim) Called(name string) bool {
	return c != nil && (name == c.String() || name == c.Volume)
}

// Origin is the source of a volume or snapshot.
type Origin struct {
	Kind string `json:"kind"`
	ID   string `json:"id"`
	Name string `json:"name,omitempty"` // "" if the source no longer exists
	// FormerName is the name of a snapshot's deleted volume, if it is known.
	FormerName string `json:"former_name,omitempty"`
}

// String describes the source for users.
func (o *Origin) String() string {
	switch {
	case o == nil:
		return ""
	case o.Name == "":
		return o.Kind + " that no longer exists"
	}
	return o.Kind + " " + o.Name
}

// Node is a node to which the volume is published.
type Node struct {
	ID       string    `json:"id"`
	Mode     string    `json:"mode"`
	ReadOnly bool      `json:"readOnly,omitempty"`
	Since    time.Time `json:"since"`
}

// Fence is a node that was fenced from the volume.
type Fence struct {
	Node    string    `json:"node"`
	Clients []string  `json:"clients"`
	Since   time.Time `json:"since"`
	By      string    `json:"by"`
}

// Work describes an operation in progress.
type Work struct {
	What    string    `json:"what"`              // "being created", "being flattened: 40 % done", ...
	Holder  string    `json:"holder,omitempty"`  // the holder of the record's lease; empty if no controller is working on it
	Touched time.Time `json:"touched,omitempty"` // when a controller last worked on the record

	Copy storage.CopyState `json:"copy,omitempty"` // set while a controller copies the files of a new volume
}

// Kinds of orphans.
const (
	OrphanImage     = "image"     // an RBD image without a record
	OrphanName      = "name"      // an RBD image that is listed and cannot be opened
	OrphanSubvolume = "subvolume" // a subvolume without a record
	OrphanSnapshot  = "snapshot"  // a snapshot without a record
	OrphanTrash     = "trash"     // an image in the trash whose space has not been freed
	OrphanRecord    = "record"    // a record whose image is gone, or whose operation was never finished
)

// OrphanKinds returns all kinds of orphans.
func OrphanKinds() []string {
	return []string{OrphanImage, OrphanName, OrphanSubvolume, OrphanSnapshot, OrphanTrash, OrphanRecord}
}

// Summary is the result of the last search for orphans, which may be hours old.
type Summary struct {
	At      time.Time      `json:"at"`      // zero before the first search
	Orphans map[string]int `json:"orphans"` // by kind
	// Lost is the number of orphans that are Lost. It includes those of clusters that the last search could not reach.
	Lost int `json:"lost,omitempty"`
	// LostKnown is true if the last search has checked all records of all clusters. Otherwise, Lost may be too low.
	LostKnown bool `json:"lost_known,omitempty"`
	// LostResolved counts the lost volumes and snapshots that have been deleted or restored since the service started.
	LostResolved int `json:"lost_resolved,omitempty"`
}

// Total returns the number of orphans.
func (s Summary) Total() int {
	total := 0
	for _, n := range s.Orphans {
		total += n
	}
	return total
}

// Orphans lists the items that no volume or snapshot needs.
type Orphans struct {
	Orphans  []Orphan `json:"orphans"`
	Problems []string `json:"problems,omitempty"` // errors that made the search incomplete
}

// Orphan is an item that no volume or snapshot needs.
type Orphan struct {
	ID      string            `json:"id"` // a stable ID, for DeleteRequest
	Kind    string            `json:"kind"`
	Driver  storage.Driver    `json:"driver"`
	Cluster storage.ClusterID `json:"cluster"`
	Name    string            `json:"name"`
	Where   string            `json:"where"` // pool and namespace, file system and group
	Bytes   storage.Bytes     `json:"bytes,omitempty"`
	Why     string            `json:"why"`               // why the item is an orphan
	Effect  string            `json:"effect"`            // the effect of deleting the item
	Kept    string            `json:"kept,omitempty"`    // why the item cannot be deleted; empty if it can be
	Claim   *Claim            `json:"claim,omitempty"`   // only set for an orphaned record
	Touched time.Time         `json:"touched,omitempty"` // when the item was last worked on, if known
	Lost    bool              `json:"lost,omitempty"`    // the item is the record of a volume or snapshot whose data is missing
	// Recovery describes how the missing data can be recovered as long as the record exists; empty if it cannot.
	Recovery string `json:"recovery,omitempty"`
}

// DeleteRequest names orphans to be deleted.
type DeleteRequest struct {
	IDs []string `json:"ids"`
}

// Deletion is the outcome for one orphan.
type Deletion struct {
	ID    string `json:"id"`
	Error string `json:"error,omitempty"` // why the orphan was not deleted
}

// Pending explains why a volume does not exist or cannot be used.
type Pending struct {
	Name    string            `json:"name"`
	Driver  storage.Driver    `json:"driver,omitempty"`
	Cluster storage.ClusterID `json:"cluster,omitempty"`
	Kind    string            `json:"kind,omitempty"`
	State   string            `json:"state"` // the record's state; "unknown" if there is no record
	Claim   *Claim            `json:"claim,omitempty"`
	Reasons []Reason          `json:"reasons"`
}

// Reason describes one reason why a volume is pending, and what to do about it.
type Reason struct {
	What string `json:"what"`
	Next string `json:"next,omitempty"`
}

// VolumeRequest names a volume by its id.
type VolumeRequest struct {
	ID string `json:"id"`
}

// UnpublishRequest names a volume and the node to detach it from.
type UnpublishRequest struct {
	ID     string         `json:"id"`
	Driver storage.Driver `json:"driver"`
	Node   storage.NodeID `json:"node"`
}

// RewrapRequest names an encrypted volume or snapshot, with its old and new secrets.
type RewrapRequest struct {
	ID      string            `json:"id"`
	Secrets map[string]string `json:"secrets"`
}

// Rewrapped holds the result of rewrapping a key.
type Rewrapped struct {
	Name string `json:"name"`
	Kind string `json:"kind"`
	KMS  string `json:"kms"`
}

// Reclaimed holds the result of a trim or sparsify.
type Reclaimed struct {
	Name   string        `json:"name,omitempty"`
	How    string        `json:"how"`              // "trim" or "sparsify"
	Before storage.Bytes `json:"before,omitempty"` // the space allocated beforehand, including data shared with the parent
	After  storage.Bytes `json:"after,omitempty"`
	// Trimmed is the space that the file system discarded. Some of it may have been free already.
	Trimmed storage.Bytes `json:"trimmed,omitempty"`
}

// TrailerLost is the gRPC trailer that NodeGetVolumeStats sets to report that restaging will repair an abnormal volume. It is needed
// because CSI's VolumeCondition gives the cause only as free text.
const TrailerLost = "holdfast-attachment-lost"

// TrailerEvicted is the gRPC trailer in which NodeGetVolumeStats describes the eviction of a volume's CephFS client, with its time.
const TrailerEvicted = "holdfast-evicted"

// NoPermission is part of each problem of a search for orphans that names a pool or file system outside of the CSI users' capabilities.
const NoPermission = "no permission to read"

// TrailerOutdated is the gRPC trailer that NodeGetVolumeStats sets if the volume's helper process has the settings of an earlier version.
const TrailerOutdated = "holdfast-outdated"

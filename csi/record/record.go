// Package record stores one self-describing RADOS object for each CSI name (volume or snapshot) in the pool ".holdfast". A record is
// created before the objects that it describes, and removed after them. After a crash, the record therefore shows which operation was in
// progress. Repeating the call completes that operation, and deleting the volume or snapshot undoes it.
//
// A controller holds a lease on a record while it works on that name, and the OSD checks every write against that lease. A controller that
// lost the lease cannot write, even if it is still running.
package record

import (
	"bytes"
	"cmp"
	"errors"
	"maps"
	"time"

	"github.com/holdfast-storage/holdfast/csi/cephcsi"
	"github.com/holdfast-storage/holdfast/csi/kms"
	"github.com/holdfast-storage/holdfast/csi/request/topology"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/document"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Pool is the pool that holds the records.
const Pool = ".holdfast"

// Namespace returns the RADOS namespace of a driver's volume records, for the radosNamespace of the cluster map's entry.
func Namespace(driver storage.Driver, radosNamespace string) string {
	namespace := "rbd"
	if driver == storage.CephFS {
		namespace = "cephfs"
	}
	if radosNamespace != "" {
		namespace += "." + radosNamespace
	}
	return namespace
}

// SnapshotSuffix follows Namespace in the namespace of the snapshot records.
const SnapshotSuffix = ":snapshots"

// State is the lifecycle state of a volume or snapshot.
type State string

// The states, in order.
const (
	Creating State = "creating" // the backend's object may be missing, partial or complete
	Ready    State = "ready"
	Deleting State = "deleting" // the backend's object may be intact, partly removed or gone
)

// The kinds of records.
const (
	KindVolume   = "volume"
	KindSnapshot = "snapshot"
	KindGroup    = "group" // snapshots of several volumes at one point in time
)

// Record describes a volume, a snapshot or a group of snapshots.
type Record struct {
	Version     int            `json:"version"` // the format version, currently 1
	Kind        string         `json:"kind"`
	Driver      storage.Driver `json:"driver"`
	Name        string         `json:"name"` // the CSI name
	Incarnation string         `json:"incarnation"`
	// Abandoned lists the other incarnations of this record that may have remains in Ceph, which must be removed.
	Abandoned []string `json:"abandoned,omitempty"`
	// Earlier lists the incarnations that rollbacks have replaced. Their snapshots still count as this volume's.
	Earlier []string `json:"earlier,omitempty"`
	// Rollback is set while a rollback is in progress.
	Rollback *Rollback `json:"rollback,omitempty"`

	State      State             `json:"state"`
	PoolID     int64             `json:"poolID"` // the handle's pool (RBD) or file system (CephFS) ID
	Size       storage.Bytes     `json:"size"`
	Block      bool              `json:"block"`            // raw block, not a file system
	FsType     string            `json:"fsType,omitempty"` // the requested file system type; RBD only
	Group      string            `json:"group,omitempty"`  // the subvolume group (CephFS only)
	Parameters map[string]string `json:"parameters"`       // the StorageClass's parameters
	Context    map[string]string `json:"context"`          // a volumeid.Context, which the backend completes before the state becomes Ready
	Owner      map[string]string `json:"owner,omitempty"`
	Created    time.Time         `json:"created"`
	// Origin is the source of a volume, or nil for an empty one. For a snapshot it is the snapshot's volume.
	Origin *Origin `json:"origin,omitempty"`
	// Depth is an upper bound on the image's number of parents, or 0 if it is not a clone. A snapshot gets the depth that its volume had
	// when the snapshot was taken. RBD only.
	Depth int `json:"depth,omitempty"`
	// Flatten is set if the clone should be flattened in the background. RBD only.
	Flatten bool `json:"flatten,omitempty"`
	// Encryption is the volume's wrapped key, or nil if the volume is not encrypted. RBD only.
	Encryption *kms.Wrapped `json:"encryption,omitempty"`
	// ReadOnly marks a snapshot-backed volume, which exposes the snapshot itself without copying it. CephFS only.
	ReadOnly bool `json:"readOnly,omitempty"`
	// MovedTo is the volume's path at its last publication, if that differs from the path in Context. CephFS only.
	MovedTo string `json:"movedTo,omitempty"`
	// Users lists the incarnations of the snapshot-backed volumes that use this snapshot.
	Users []string `json:"users,omitempty"`
	// Readers maps the keys of the volumes that may be copying this source's files to the handle by which they name it. See Store.Readers.
	Readers map[string]string `json:"readers,omitempty"`
	// Members lists the snapshots of a group, sorted by their volumes' record keys.
	Members []Member `json:"members,omitempty"`
	// GroupSnapshot is the handle of the group that a snapshot belongs to. The snapshot is deleted only with that group.
	GroupSnapshot string `json:"groupSnapshot,omitempty"`
	// Published lists the nodes to which ControllerPublishVolume granted access.
	Published map[storage.NodeID]Publication `json:"published,omitempty"`
	// Tenure is set by SetPublished.
	Tenure *Tenure `json:"tenure,omitempty"`
	// Fences lists the nodes that were fenced because they did not release the volume.
	Fences map[storage.NodeID]Fence `json:"fences,omitempty"`
	// Foreign holds the journal entry of a volume or snapshot that ceph-csi created, and nil for Holdfast's own. Such a record is created on
	// first use, and stores the state for which ceph-csi's journal has no fields.
	Foreign *cephcsi.Entry `json:"foreign,omitempty"`
	// Place is the volume's pool, if the parameters select pools by topology. Places lists the candidate pools while the volume is being
	// created.
	Place  *topology.Place  `json:"place,omitempty"`
	Places []topology.Place `json:"-"`
	// Unmade is set if the volume is being deleted and was never Ready, so it has no user data.
	Unmade bool `json:"unmade,omitempty"`
	// Resumed is set if an earlier call started to create this incarnation, and may still be running.
	Resumed bool `json:"-"`

	Unknown document.Unknown `json:"-"`
}

// OwnerTemporary is a key of Record.Owner. It marks a clone that exists only briefly, and is therefore not worth flattening.
const OwnerTemporary = "holdfast/temporary"

// Rollback describes an unfinished rollback. Its successor is also listed in Abandoned, so removing this description cancels it.
type Rollback struct {
	// One of these is the handle of the snapshot to return to. Files is set if a controller copies the snapshot's files. One that leaves
	// copies to Ceph's manager then finds no snapshot and starts again, instead of taking the unfinished subvolume for a complete one.
	Snapshot string `json:"snapshot"`
	Files    string `json:"files,omitempty"`

	Saved     string `json:"saved"`     // the name of the snapshot of the present state
	Successor string `json:"successor"` // the incarnation that will replace the volume
}

// Member holds the handles of one snapshot in a group and of its source volume.
type Member struct {
	Volume   string `json:"volume"`
	Snapshot string `json:"snapshot"`
}

// Origin names the source of a volume or snapshot, which may be gone by now.
type Origin struct {
	Kind   string `json:"kind"`   // KindVolume or KindSnapshot
	Handle string `json:"handle"` // the source's handle
	Volume string `json:"volume"` // handle of the volume that the data comes from; for a snapshot, its volume
	// Name is the name of a snapshot's volume, for lists after that volume's deletion. Older snapshots lack it.
	Name string `json:"name,omitempty"`
	// Path locates the snapshot's files, relative to the file system's root. CephFS only.
	Path string `json:"path,omitempty"`
	// Backend is the name of the source volume's image or subvolume, if ceph-csi chose that name. Snapshot is the name of the source
	// snapshot, if ceph-csi or an RBD group chose that name. Both are empty if the names can be derived from the handles.
	Backend  string `json:"backend,omitempty"`
	Snapshot string `json:"snapshot,omitempty"`
}

// Place returns the handle of the source volume and the name of its image or subvolume. The name is valid until that volume is deleted.
func (o *Origin) Place(driver storage.Driver) (volumeid.Handle, string, error) {
	h, err := volumeid.Parse(o.Volume)
	if err != nil {
		f, notForeign := volumeid.ParseForeign(o.Volume)
		if notForeign != nil || o.Backend == "" {
			return h, "", err
		}
		h = f.Handle(driver, "")
	}
	return h, cmp.Or(o.Backend, volumeid.BackendName(h.Incarnation)), nil
}

// Source returns the origin's kind and handle, for comparisons and messages. It returns "nothing" if there is no origin.
func (o *Origin) Source() string {
	if o == nil {
		return "nothing"
	}
	return o.Kind + " " + o.Handle
}

// Publication is one node's access to the volume.
type Publication struct {
	Mode     string    `json:"mode"` // CSI access mode
	ReadOnly bool      `json:"readOnly,omitempty"`
	Since    time.Time `json:"since"`
}

// Handle returns the record's CSI handle, with the given cluster ID.
func (r *Record) Handle(cluster storage.ClusterID) volumeid.Handle {
	if r.Foreign != nil {
		f, _ := volumeid.ParseForeign(r.Foreign.Handle) // it was validated when the record was created
		return f.Handle(r.Driver, cluster)
	}
	return volumeid.Handle{
		Driver: r.Driver, Cluster: cluster, Pool: r.PoolID,
		NameHash: volumeid.Hash(r.Driver, r.Kind, r.Name), Incarnation: r.Incarnation,
	}
}

// BackendName returns the name of the image, subvolume or snapshot.
func (r *Record) BackendName() string {
	if r.Foreign != nil {
		return r.Foreign.Image
	}
	return volumeid.BackendName(r.Incarnation)
}

// ErrUnsure reports that an interrupted call may have left an incomplete object. The caller must not remove the object and recreate it
// under the same name. Otherwise a caller that stalled until its lease expired could remove an object that another controller has created
// in the meantime.
var ErrUnsure = fault.New(fault.Aborted, "an earlier call was interrupted and may have left incomplete data; retry")

// ErrMissing reports that a record's object does not exist in Ceph.
var ErrMissing = fault.New(fault.NotFound, "the RBD image or subvolume that the volume record refers to is missing")

// Presence returns nil if the object exists, ErrMissing if it does not, and err if that is unknown.
func Presence(exists bool, err error) error {
	if err == nil && !exists {
		return ErrMissing
	}
	return err
}

// Places caches the names listed at each location, so that one listing serves many records.
type Places[K comparable] map[K]names

type names struct {
	exists map[string]bool
	err    error
}

// Presence checks whether a name exists at a location, and returns the same errors as the function Presence. It calls list only once per
// location.
func (p Places[K]) Presence(at K, name string, list func() ([]string, error)) error {
	known, seen := p[at]
	if !seen {
		all, err := list()
		known = names{make(map[string]bool, len(all)), err}
		for _, one := range all {
			known.exists[one] = true
		}
		p[at] = known
	}
	return Presence(known.exists[name], known.err)
}

// ErrCrowded reports that an image has reached the snapshot limit, and that some of the snapshots exist only for clones.
var ErrCrowded = fault.New(fault.Exhausted,
	"some of the snapshots are kept only for clones, and are removed when the volumes cloned from them are deleted or flattened")

// Abandon gives a Creating record a new incarnation. Once the record is saved, the old incarnation can never become Ready, so its remains
// can be removed at any time.
func (r *Record) Abandon(incarnation string) {
	r.Abandoned = append(r.Abandoned, r.Incarnation)
	old := r.BackendName()
	r.Incarnation, r.Resumed = incarnation, false
	r.Context = maps.Clone(r.Context)
	for key, value := range r.Context {
		if value == old {
			r.Context[key] = r.BackendName()
		}
	}
}

// SnapshotName returns the name of r's snapshot on its image or subvolume.
func (r *Record) SnapshotName() string { return cmp.Or(r.Origin.Snapshot, r.BackendName()) }

// SourceSnapshot returns the name of the snapshot from which a volume with an Origin is cloned: the origin itself, or a temporary snapshot
// of the origin.
func (r *Record) SourceSnapshot() string {
	if r.Origin.Kind == KindVolume {
		return r.BackendName()
	}
	if r.Origin.Snapshot != "" {
		return r.Origin.Snapshot
	}
	h, _ := volumeid.Parse(r.Origin.Handle) // the controller has validated it
	return volumeid.BackendName(h.Incarnation)
}

// granule is the multiple, in bytes, to which a record's length is padded. A full pool refuses writes that grow an object (Ceph:
// PrimaryLogPG, "full try"). The padding lets a record change its state without growing, so that volumes can be deleted from a full
// cluster.
const granule = 1024

// encode returns r as JSON, padded with spaces.
func encode(r *Record) ([]byte, error) {
	data, err := document.Encode(r, r.Unknown)
	if err != nil {
		return nil, err
	}
	missing := (granule - len(data)%granule) % granule
	return append(data, bytes.Repeat([]byte(" "), missing)...), nil
}

// errDamaged marks the errors of decode.
var errDamaged = errors.New("record cannot be read")

// decode parses a record, and refuses one from a newer version of Holdfast.
func decode(key string, data []byte) (*Record, error) {
	var r Record
	var err error
	if r.Unknown, err = document.Decode(data, &r); err != nil {
		return nil, fault.New(fault.Precondition, "record %s: %w: %w", key, errDamaged, err)
	}
	if r.Version != 1 {
		return nil, fault.New(fault.Precondition, "volume record %s: %w: it has format version %d, but this Holdfast supports version 1",
			key, errDamaged, r.Version)
	}
	return &r, nil
}

package record

import (
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Holding is an object in Ceph whose name follows Holdfast's naming scheme. Holdings are found by listing Ceph, not by reading the records.
type Holding struct {
	Kind        string // one of the kinds below
	Name        string
	Incarnation string // the volume's or snapshot's incarnation, parsed from the object's name
	Of          string // for a snapshot, the name of its image or subvolume
	Location    Location
	ID          string    // the image's ID in the trash
	Since       time.Time // when the image was moved to the trash
	// Looked is set once Backend.Look has filled in the following fields.
	Looked  bool
	Gone    bool // the object no longer exists
	Kept    bool // the volume was deleted, and the object remains only for its snapshots
	Broken  bool // the object is listed but cannot be opened
	Size    storage.Bytes
	Clients []string // the clients that have the object open
}

// Kinds of holdings.
const (
	HoldingVolume   = "volume"   // an image or subvolume
	HoldingSnapshot = "snapshot" // a snapshot of an image or subvolume
	HoldingTrash    = "trash"    // an image in the trash
)

// Location is a pool and a RADOS namespace, or a file system and a subvolume group.
type Location struct {
	ID    int64 // ID of the pool or file system, as in handles
	Name  string
	Inner string // the RADOS namespace or subvolume group; "" for none
}

// String formats the location as POOL, POOL/NAMESPACE or FILESYSTEM/GROUP.
func (p Location) String() string {
	if p.Inner == "" {
		return p.Name
	}
	return p.Name + "/" + p.Inner
}

// Holdings is the result of listing a cluster.
type Holdings struct {
	List      []Holding
	Locations []Location // the locations that were searched
	Refused   []string   // pools and file systems that this user may not read
	// ForeignTrash lists the images in the trash that have other names, such as ceph-csi's. They have no Incarnation, and are never orphans.
	ForeignTrash []Holding
}

// Package osd creates OSDs on disks and manages them: prepare, activate after a reboot, grow, drain, replace, remove, adopt. Each
// operation is a list of steps that are checked, done and verified, and can be repeated after a crash at any point. DESIGN.md explains
// their order.
//
// Invariant: nothing is written to a disk unless pkg/disk has just found it free, and nothing is wiped without a token that names the disk.
package osd

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Cluster sends commands to Ceph, with the same methods as ceph.Cluster.
type Cluster interface {
	Mon(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
	Mgr(ctx context.Context, cmd map[string]any, input []byte) ([]byte, error)
}

// Daemons starts and stops OSD daemons on this node. Both methods are idempotent and return when they are done. The implementation may
// restart a daemon that exits.
type Daemons interface {
	Start(ctx context.Context, id int) error
	Stop(ctx context.Context, id int) error
}

// Node plans and runs the changes of the OSDs on one machine. Each kind of plan has a type for its steps.
type Node struct{ Env }

type (
	creation  struct{ *Env } // registers and formats a new OSD
	activator struct{ *Env } // prepares the store of an existing OSD, and starts it
	growth    struct{ *Env } // expands an OSD whose device has grown
	removal   struct{ *Env } // drains or gives up an OSD, and purges it

	encryption struct{ *Env } // formats, opens and closes the LUKS devices of OSDs
	dbDevices  struct{ *Env } // finds, reserves and labels the DB devices of OSDs
)

func (n *Node) creation() creation    { return creation{&n.Env} }
func (n *Node) growth() growth        { return growth{&n.Env} }
func (n *Node) removal() removal      { return removal{&n.Env} }
func (n *Env) activator() activator   { return activator{n} }
func (n *Env) encryption() encryption { return encryption{n} }
func (n *Env) dbDevices() dbDevices   { return dbDevices{n} }

// Env is the cluster and the machine that all steps work with. Its methods only query them, or are needed by several kinds of plan.
type Env struct {
	Cluster Cluster
	Daemons Daemons
	Run     command.Runner
	Disks   *disk.Scanner // the scanner's Config.FSID must equal FSID; nil for the removal of an Attached OSD
	FSID    string        // the cluster's FSID
	Paths   config.Paths  // the locations of stores, keyrings and ceph.conf
	// Host is "" if the daemons run as processes next to the agent. Otherwise it is the node's name, which is recorded in the cluster so
	// that the operator can create the daemons' pods.
	Host string
	// Wait is the timeout for an OSD to come up or to become safe to destroy. The default is 10 minutes.
	Wait time.Duration
	// Settle is how long an OSD must be continuously safe to destroy. The default is 15 s, which spans three of Ceph's reports at the
	// default mgr_stats_period.
	Settle time.Duration
	// Report, if it is set, receives the progress of steps that wait.
	Report func(executor.Progress)
	// Expected is the data that the step is planned to copy.
	Expected storage.Bytes
}

// Request describes a new OSD on a disk. Repeating the same request resumes the work, so the request must be stored before the first run.
// The UUID field identifies it.
type Request struct {
	UUID    string         `json:"uuid"`
	Disk    storage.DiskID `json:"disk"`
	Class   string         `json:"class,omitempty"` // device class; "" lets Ceph choose
	Encrypt bool           `json:"encrypt,omitempty"`
	Replace *int           `json:"replace,omitempty"` // keep the id of this destroyed OSD
	DB      *DB            `json:"db,omitempty"`      // nil keeps the DB on the OSD's disk
	// Weight is the CRUSH weight of a replacement, in TiB. 0 keeps the weight of the destroyed OSD.
	Weight float64 `json:"weight,omitempty"`
	// OwnWeight is the CRUSH weight of an OSD with a new ID that must take data at once, in TiB.
	OwnWeight float64 `json:"own_weight,omitempty"`
	// WeightlessIn names the CRUSH host of an OSD that takes no data until an expansion gives it a weight.
	WeightlessIn string `json:"weightless_in,omitempty"`
}

var uuidPattern = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

func (r Request) validate() error {
	switch {
	case !uuidPattern.MatchString(r.UUID):
		return fault.New(fault.Invalid, "%q is not a UUID", r.UUID)
	case r.Disk == "":
		return fault.New(fault.Invalid, "specify the disk by its ID")
	case r.Replace != nil && *r.Replace < 0:
		return fault.New(fault.Invalid, "osd.%d is not a valid OSD", *r.Replace)
	case r.Weight < 0 || r.Weight > 0 && r.Replace == nil:
		return fault.New(fault.Invalid, "only an OSD that replaces another one can be given a CRUSH weight, which must be positive")
	case r.DB == nil:
	case r.DB.Disk == "" || r.DB.Disk == r.Disk:
		return fault.New(fault.Invalid, "the BlueStore DB needs a device other than the OSD's disk")
	case !r.DB.Disk.OfPart() && (r.DB.Size < minDBSize || r.DB.Size%dbAlignment != 0):
		return fault.New(fault.Invalid, "invalid DB size %s: it must be at least %s, in whole MiB", r.DB.Size, minDBSize)
	case r.Encrypt:
		return fault.New(fault.Unsupported, "an encrypted OSD cannot have a separate DB device, because the DB would not be encrypted: "+
			"omit the DB device, or create an unencrypted OSD with --encrypt=false")
	}
	return CheckClass(r.Class)
}

// CheckClass returns fault.Invalid unless class is "" or a valid device class.
func CheckClass(class string) error {
	if class != "" && !crush.IsClassName(class) {
		return fault.New(fault.Invalid, "invalid device class %q: use only letters, digits, '-', '_' and '.'", class)
	}
	return nil
}

func (n *Env) timeout() time.Duration {
	if n.Wait == 0 {
		return 10 * time.Minute
	}
	return n.Wait
}

func (n *Env) settleTime() time.Duration {
	if n.Settle == 0 {
		return 15 * time.Second
	}
	return n.Settle
}

// ownOSD returns the OSD on a disk if it belongs to this cluster.
func (n *Env) ownOSD(d storage.Disk) (*storage.OSD, error) {
	osd := disk.OSDLabel(d)
	switch {
	case osd == nil:
		return nil, fault.New(fault.NotFound, "disk %s contains no OSD: %s", d.ID, d.Why())
	case osd.FSID == "":
		return nil, fault.New(fault.Precondition, "disk %s contains an OSD whose BlueStore label has no cluster ID", d.ID)
	case osd.FSID != n.FSID:
		return nil, fault.New(fault.Precondition, "disk %s contains %s of another cluster (%s): the disk was not changed",
			d.ID, osdName(*osd), osd.FSID)
	case osd.OnClaim:
		return nil, fault.New(fault.Precondition, "disk %s is the volume of a PersistentVolumeClaim, and the operator manages its OSD: "+
			"change spec.storage.storageClassDeviceSets instead", d.ID)
	case osd.UUID == "":
		return nil, fault.New(fault.Precondition, "disk %s contains an OSD of this cluster that another program, such as Rook, has set up. "+
			"Holdfast cannot identify the OSD, and it may hold data: manage it with that program", d.ID)
	}
	return osd, nil
}

func osdName(osd storage.OSD) string {
	if osd.ID == "" {
		return "an OSD"
	}
	return "osd." + osd.ID
}

func idOf(osd storage.OSD) (int, error) {
	id, err := strconv.Atoi(osd.ID)
	if err != nil || id < 0 {
		return 0, fault.New(fault.Precondition, "the OSD number %q in the BlueStore label is invalid", osd.ID)
	}
	return id, nil
}

// store returns the OSD's data directory.
func (n *Env) store(id int) string { return n.Paths.Data(config.OSDRef(id)) }

func name(id int) string { return fmt.Sprintf("osd.%d", id) }

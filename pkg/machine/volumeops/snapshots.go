package volumeops

import (
	"context"
	"errors"
	"time"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Snapshot is a snapshot with the name of its volume, which is "" if the volume was deleted.
type Snapshot struct {
	Name, ID string
	Driver   storage.Driver
	Volume   string
	Bytes    storage.Bytes
	State    string
	Created  time.Time
	Claim    string
	// FormerVolume is the name that a deleted volume had, if it is known.
	FormerVolume string
}

// SnapshotOf converts a snapshot's record.
func SnapshotOf(r volumeapi.Record) Snapshot {
	s := Snapshot{Name: r.Name, ID: r.ID, Driver: r.Driver, Bytes: r.Bytes, State: r.State, Created: r.Created, Claim: r.Claim.String()}
	if r.Origin != nil {
		s.Volume, s.FormerVolume = r.Origin.Name, r.Origin.FormerName
	}
	if c := r.Condition; c != nil && c.Lost {
		s.State = "lost"
	} else if c != nil && c.Abnormal {
		s.State = "unknown"
	}
	return s
}

// FindSnapshot returns the snapshot with the given name or ID.
func FindSnapshot(ctx context.Context, c *csiclient.Client, driver storage.Driver, name string) (Snapshot, error) {
	found, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "snapshot", Name: name, Driver: driver, Adopted: true})
	if err != nil {
		return Snapshot{}, err
	}
	switch len(found) {
	case 1:
		return SnapshotOf(found[0]), nil
	case 0:
		if s, err := c.FindSnapshot(ctx, name); err == nil || !errors.Is(err, fault.NotFound) { // ceph-csi's snapshots are not listed
			return Snapshot{Name: s.ID, ID: s.ID, Driver: s.Driver, Bytes: s.Bytes, State: "ready", Created: s.Created}, err
		}
		return Snapshot{}, fault.New(fault.NotFound, "there is no snapshot %q: `holdfast volume snapshot list` shows all snapshots", name)
	default:
		return Snapshot{}, fault.New(fault.Invalid, "both an rbd and a cephfs snapshot are named %q: use --type rbd or --type cephfs", name)
	}
}

// CheckDeletion lets a preview show a refusal of the CSI controller.
func (s Snapshot) CheckDeletion(ctx context.Context, c *csiclient.Client) error {
	if s.Volume == "" {
		return nil
	}
	volume, err := RecordOf(ctx, c, "volume", s.Driver, s.Volume)
	if err != nil {
		return err
	}
	return volumeid.CheckSnapshotDeletion(s.Name, volume.Context)
}

// RecordOf returns the admin API's record, which has fields that CSI responses lack. It returns the zero value if there is none.
func RecordOf(ctx context.Context, c *csiclient.Client, kind string, driver storage.Driver, id string) (volumeapi.Record, error) {
	found, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: kind, Name: id, Driver: driver})
	if len(found) == 0 {
		return volumeapi.Record{}, err
	}
	return found[0], nil
}

// CloneRequest gives a request for a clone the settings of its source. The request has the source's ID, driver and size.
func CloneRequest(ctx context.Context, c *csiclient.Client, request csiclient.Request) (csiclient.Request, error) {
	kind, id := "volume", request.FromVolume
	if id == "" {
		kind, id = "snapshot", request.FromSnapshot
	}
	r, err := RecordOf(ctx, c, kind, request.Driver, id)
	request.Parameters = map[string]string{}
	if err != nil {
		return request, err
	}
	if r.ID != "" {
		request.Driver, request.Block, request.Bytes = r.Driver, r.Block, r.Bytes
		if r.Encryption != "" {
			request.Parameters["encrypted"] = "true"
		}
	} else if _, err := volumeid.ParseForeign(id); err != nil { // a volume of ceph-csi may have no record yet
		return request, fault.New(fault.NotFound, "the %s no longer exists", kind)
	}
	return request, nil
}

// BackedBySnapshot changes the request for the clone of a CephFS snapshot into that for a read-only view of it. It changes the parameters.
func BackedBySnapshot(request csiclient.Request) csiclient.Request {
	request.Parameters["backingSnapshot"], request.ReadOnly = "true", true
	return request
}

// CloneRequest returns the request for a volume with the snapshot's content.
func (s Snapshot) CloneRequest(ctx context.Context, c *csiclient.Client, name string) (csiclient.Request, error) {
	return CloneRequest(ctx, c, csiclient.Request{Name: name, FromSnapshot: s.ID, Driver: s.Driver, Bytes: s.Bytes})
}

// RequireKnownMode refuses an RBD snapshot of ceph-csi, which does not record whether it is the raw disk of a guest.
func (s Snapshot) RequireKnownMode() error {
	if _, err := volumeid.ParseForeign(s.ID); err == nil && s.Driver == storage.RBD {
		return fault.New(fault.Denied, "ceph-csi has created snapshot %s: use `holdfast volume clone --from-snapshot`", s.Name)
	}
	return nil
}

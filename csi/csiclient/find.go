package csiclient

import (
	"context"
	"errors"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
)

// Find returns the volume with the given name or ID. If driver is "", it searches both drivers, and returns fault.Invalid if the name
// exists in both.
func (c *Client) Find(ctx context.Context, nameOrID string, driver storage.Driver) (Volume, error) {
	found, err := c.lookUp(ctx, nameOrID, driver)
	if err != nil {
		return Volume{}, err
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return c.findByID(ctx, nameOrID, driver)
	default:
		return Volume{}, fault.New(fault.Invalid, "both an rbd and a cephfs volume are named %q: use --type rbd or --type cephfs", nameOrID)
	}
}

// findByID finds a volume by its ID. ceph-csi's volumes are not listed until their first use.
func (c *Client) findByID(ctx context.Context, id string, driver storage.Driver) (Volume, error) {
	table, err := readMountTable()
	if err != nil {
		return Volume{}, err
	}
	var refused error
	for _, d := range Drivers {
		if driver != "" && d != driver {
			continue
		}
		response, err := c.controller(d).ControllerGetVolume(ctx, &csi.ControllerGetVolumeRequest{VolumeId: id})
		if err == nil {
			s := response.GetStatus()
			return c.volume(table, d, response.GetVolume(), s.GetPublishedNodeIds(), s.GetVolumeCondition()), nil
		}
		if status.Code(err) != codes.NotFound {
			refused = errors.Join(refused, wrapRPCError("find volume "+id, err))
		}
	}
	if refused != nil {
		return Volume{}, refused
	}
	if _, isUnfinished := c.FindUnfinished(ctx, id, driver); isUnfinished {
		return Volume{}, fault.New(fault.NotFound, "there is no volume %q yet, because its creation has not finished: "+
			"`holdfast volume why-pending` shows the progress, and `holdfast volume delete` cancels it", id)
	}
	which := ""
	if driver != "" {
		which = " of this type"
	}
	return Volume{}, fault.New(fault.NotFound, "there is no volume %q%s: `holdfast volume list` shows all volumes", id, which)
}

// FindUnfinished returns a volume that is being created, which can only be deleted. It returns false if the lookup fails.
func (c *Client) FindUnfinished(ctx context.Context, nameOrID string, driver storage.Driver) (Volume, bool) {
	records, _ := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: nameOrID, Driver: driver})
	for _, r := range records {
		if r.State == "creating" {
			return Volume{ID: r.ID, Name: r.Name, Driver: r.Driver, Bytes: r.Bytes}, true
		}
	}
	return Volume{}, false
}

// lookUp returns the volumes that List would return under the name or ID, with the names of their sources.
func (c *Client) lookUp(ctx context.Context, nameOrID string, driver storage.Driver) ([]Volume, error) {
	records, err := c.Admin().Lookup(ctx, volumeapi.Query{Kind: "volume", Name: nameOrID, Driver: driver, Adopted: true, Condition: true})
	if err != nil {
		return nil, err
	}
	records = slices.DeleteFunc(records, func(r volumeapi.Record) bool { return r.State == "creating" })
	if slices.ContainsFunc(records, func(r volumeapi.Record) bool { return r.Condition == nil }) {
		return nil, fault.New(fault.Unsupported, "the CSI services are older than this program: run `holdfastd restart`")
	}
	table, err := readMountTable()
	if err != nil {
		return nil, err
	}
	found := make([]Volume, len(records))
	for i, r := range records {
		var nodes []string
		for _, n := range r.Nodes {
			nodes = append(nodes, n.ID)
		}
		found[i] = c.volume(table, r.Driver, &csi.Volume{VolumeId: r.ID, CapacityBytes: int64(r.Bytes), VolumeContext: r.Context}, nodes,
			&csi.VolumeCondition{Abnormal: r.Condition.Abnormal, Message: r.Condition.Message})
		if r.Origin != nil {
			found[i].Origin = &Origin{Kind: r.Origin.Kind, ID: r.Origin.ID, Name: r.Origin.Name}
		}
	}
	return found, nil
}

package osd

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// A destroyed OSD keeps its entry in the CRUSH map, and the OSD that takes its ID inherits the weight (CrushWrapper::create_or_move_item).
// A smaller disk would get the old disk's share of the data, fill up first, and stop all writes.

// sizeTolerance is the difference up to which two disks count as equally large. Any change of a weight moves data.
const sizeTolerance = 0.01

// replacementWeight returns the CRUSH weight for a disk that replaces an OSD of the given weight, or 0 if the weight stays. oldSize is 0
// if the old disk is gone, and db is the size of a separate DB, which Ceph includes in the weight of a new OSD.
func replacementWeight(weight float64, oldSize, size, db storage.Bytes) float64 {
	fits := func(w float64, low, high storage.Bytes) bool {
		return w >= weightOf(low)*(1-sizeTolerance)-weightTolerance && w <= weightOf(high)*(1+sizeTolerance)+weightTolerance
	}
	switch lowered := weight < weightOf(size); {
	case weight == 0: // the OSD waits for a plan that gives it data
	case fits(weight, size, size+db):
	case lowered && oldSize > 0 && (size < oldSize || fits(weightOf(oldSize), size, size)): // the administrator has chosen that weight
	default:
		return weightOf(size)
	}
	return 0
}

// planWeight sets the weight in the request for an OSD that replaces another one, and explains it in the plan's notes.
func (d *draft) planWeight(ctx context.Context, r *Request, oldSize, size storage.Bytes) error {
	old, err := d.node.crush(ctx, *r.Replace)
	if errors.Is(err, fault.NotFound) { // the old OSD has no CRUSH entry
		return nil
	}
	if err != nil {
		return err
	}
	var db storage.Bytes
	if r.DB != nil {
		db = r.DB.Size
	}
	if r.Weight = replacementWeight(old.Weight, oldSize, size, db); r.Weight == 0 {
		return nil
	}
	note := fmt.Sprintf("the CRUSH weight of %s changes from %.5f to %.5f, the size of the new disk in TiB",
		name(old.ID), old.Weight, r.Weight)
	if r.Weight < old.Weight {
		note += ". The new disk is smaller, so the other OSDs get more data; a pool that needs a copy on this OSD holds no more than this disk"
	}
	d.Notes = append(d.Notes, note)
	return nil
}

// replacementWeightStep must precede the start of the OSD, because the monitors mark a new OSD in when it boots.
func (n *Env) replacementWeightStep(r Request) Step {
	return Step{
		Kind: kindWeight, What: fmt.Sprintf("set the CRUSH weight of %s to %.5f", name(*r.Replace), r.Weight),
		check: func(ctx context.Context) (State, error) { return n.hasWeight(ctx, *r.Replace, r.Weight) },
		do:    func(ctx context.Context) error { return commands.OSDSetWeight(ctx, n.Cluster, *r.Replace, r.Weight) },
	}
}

// ownWeightStep follows the start of the OSD, which may enter the CRUSH map without a weight.
func (n *Env) ownWeightStep(r Request) Step {
	return Step{
		Kind: kindWeight, What: "give the OSD its CRUSH weight",
		check: func(ctx context.Context) (State, error) {
			e, err := n.byUUID(ctx, r.UUID)
			if err != nil {
				return Todo, err
			}
			c, err := n.crush(ctx, e.ID)
			if err != nil || c.Weight == 0 {
				return Todo, err
			}
			return Done, nil
		},
		do: func(ctx context.Context) error {
			e, err := n.byUUID(ctx, r.UUID)
			if err != nil {
				return err
			}
			return commands.OSDSetWeight(ctx, n.Cluster, e.ID, r.OwnWeight)
		},
	}
}

// placeStep must precede the start of the OSD, which then keeps the weight that it finds (CrushWrapper::create_or_move_item).
func (n *Env) placeStep(r Request) Step {
	return Step{
		Kind: kindPlace, What: "add the OSD to the CRUSH map, without data yet",
		check: func(ctx context.Context) (State, error) {
			e, err := n.byUUID(ctx, r.UUID)
			if err != nil {
				return Todo, err
			}
			now, err := survey.ReadMaps(ctx, n.Cluster)
			if err != nil || now.Crush.Holder(crush.ItemID(e.ID)) == nil {
				return Todo, err
			}
			return Done, nil
		},
		do: func(ctx context.Context) error {
			e, err := n.byUUID(ctx, r.UUID)
			if err != nil {
				return err
			}
			return commands.OSDAddWeightless(ctx, n.Cluster, e.ID, r.WeightlessIn)
		},
	}
}

func (n *Env) hasWeight(ctx context.Context, id int, weight float64) (State, error) {
	c, err := n.crush(ctx, id)
	if err != nil || math.Abs(c.Weight-weight) > weightTolerance {
		return Todo, err
	}
	return Done, nil
}

package rebalance

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Edit is one change to the CRUSH map. Edits are idempotent.
type Edit struct {
	Do EditKind `json:"do"`
	// Item names the OSD or bucket to change. Place takes an OSD, Move takes a bucket, and Release takes either.
	Item crush.ItemID `json:"item"`
	Host string       `json:"host,omitempty"` // for Place; "" keeps the current host
	// Weight is in 1/65536 of a TiB.
	Weight crush.Weight `json:"weight,omitempty"`
	Parent string       `json:"parent,omitempty"` // the new parent bucket, for Move
}

// EditKind is the type of an edit.
type EditKind string

// The kinds.
const (
	Place   EditKind = "place"   // set an OSD's host and weight
	Release EditKind = "release" // remove the item from the map
	Move    EditKind = "move"    // put a bucket into another bucket
)

func (e Edit) apply(to *placement.Editor) error {
	switch e.Do {
	case Place:
		return to.Place(e.Item, e.Host, e.Weight)
	case Release:
		return to.Release(e.Item)
	case Move:
		return to.MoveBucket(e.Item, e.Parent)
	default:
		return fault.New(fault.Invalid, "unknown CRUSH map change %q", e.Do)
	}
}

// applyEdits applies edits to a cluster and returns the resulting path.
func applyEdits(c placement.Cluster, edits []Edit) (placement.Path, error) {
	editor := c.Edit("")
	for _, e := range edits {
		if err := e.apply(editor); err != nil {
			return placement.Path{}, err
		}
	}
	return editor.Path()
}

// split separates the edits that add space from the edits that remove space. The former are made before data moves, and the latter
// afterwards.
func split(c placement.Cluster, edits []Edit) (first, last []Edit) {
	for _, e := range edits {
		if e.Do != Place || e.Weight < c.WeightOf(e.Item) {
			last = append(last, e)
		} else {
			first = append(first, e)
		}
	}
	return first, last
}

// crushHash hashes a whole CRUSH map.
func crushHash(m *crush.Map) (string, error) {
	data, err := m.Binary()
	if err != nil {
		return "", fmt.Errorf("encode CRUSH map: %w", err)
	}
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:]), nil
}

// placesHash hashes the parts of a CRUSH map that affect placement: items with weight, bucket algorithms and tunables. Adding or removing
// rules, names or OSDs without weight moves no data.
func placesHash(m *crush.Map) (string, error) {
	type bucket struct {
		ID, Type  int
		Algorithm crush.Algorithm
		Items     []crush.ItemID
		Weights   []crush.Weight
	}
	var all struct {
		Tunables   tunables
		Buckets    []bucket
		ChooseArgs []crush.ChooseArgs
	}
	data, err := m.Binary()
	if err != nil {
		return "", fmt.Errorf("encode CRUSH map: %w", err)
	}
	if m, err = crush.Parse(data); err != nil { // normalize it as the monitors would
		return "", err
	}
	all.Tunables = tunablesOf(m.Tunables)
	for _, set := range m.ChooseArgs {
		of := crush.ChooseArgs{Index: set.Index}
		for _, arg := range set.Args {
			if b := m.Bucket(arg.Bucket); b != nil && b.Weight > 0 {
				of.Args = append(of.Args, weightedChooseArgs(arg, b))
			}
		}
		all.ChooseArgs = append(all.ChooseArgs, of)
	}
	for _, b := range m.Buckets {
		if b == nil || b.Weight == 0 {
			continue
		}
		of := bucket{ID: int(b.ID), Type: b.Type, Algorithm: b.Algorithm}
		for i, w := range b.Weights {
			if w > 0 {
				of.Items, of.Weights = append(of.Items, b.Items[i]), append(of.Weights, w)
			}
		}
		all.Buckets = append(all.Buckets, of)
	}
	return plan.Hash(all)
}

// tunables is the form in which tunables are hashed. Stored plans contain such hashes, so it must never change. Tunables that Ceph adds
// later are omitted while they have their default value.
type tunables struct {
	ChooseLocalTries, ChooseLocalFallbackTries, ChooseTotalTries, ChooseleafDescendOnce uint32
	ChooseleafVaryR, ChooseleafStable, StrawCalcVersion                                 uint8
	AllowedBucketAlgs                                                                   uint32
	MSR                                                                                 []uint32 `json:",omitempty"`
}

func tunablesOf(t crush.Tunables) tunables {
	of := tunables{
		ChooseLocalTries: t.ChooseLocalTries, ChooseLocalFallbackTries: t.ChooseLocalFallbackTries, ChooseTotalTries: t.ChooseTotalTries,
		ChooseleafDescendOnce: t.ChooseleafDescendOnce,
		ChooseleafVaryR:       t.ChooseleafVaryR, ChooseleafStable: t.ChooseleafStable, StrawCalcVersion: t.StrawCalcVersion,
		AllowedBucketAlgs: t.AllowedBucketAlgs,
	}
	if own := crush.Legacy(); t.MSRDescents != own.MSRDescents || t.MSRCollisionTries != own.MSRCollisionTries {
		of.MSR = []uint32{t.MSRDescents, t.MSRCollisionTries}
	}
	return of
}

// weightedChooseArgs returns a bucket's choose_args for its items that have weight.
func weightedChooseArgs(arg crush.ChooseArg, b *crush.Bucket) crush.ChooseArg {
	of := crush.ChooseArg{Bucket: arg.Bucket, WeightSet: make([][]crush.Weight, len(arg.WeightSet))}
	for i, w := range b.Weights {
		if w == 0 {
			continue
		}
		for j, set := range arg.WeightSet {
			if i < len(set) {
				of.WeightSet[j] = append(of.WeightSet[j], set[i])
			}
		}
		if i < len(arg.IDs) {
			of.IDs = append(of.IDs, arg.IDs[i])
		}
	}
	return of
}

// editsOf translates requested changes of OSDs and hosts into edits.
func editsOf(c placement.Cluster, changes []*coordinatorv1.OSDChange) (list []Edit, err error) {
	for _, change := range changes {
		if change.GetVerb() == coordinatorv1.OSDChange_VERB_MOVE {
			b := c.Crush.BucketNamed(change.GetHost())
			if b == nil {
				return nil, fault.New(fault.NotFound, "bucket %q is not in the CRUSH map", change.GetHost())
			}
			list = append(list, Edit{Do: Move, Item: b.ID, Parent: change.GetParent()})
			continue
		}
		osds, err := osdsOf(c, change)
		if err != nil {
			return nil, err
		}
		for _, osd := range osds {
			edit := Edit{Do: Place, Item: osd, Host: change.GetHost()}
			if change.GetVerb() == coordinatorv1.OSDChange_VERB_PLACE {
				if edit.Weight, err = weightFor(c, osd, storage.Bytes(change.GetBytes())); err != nil {
					return nil, err
				}
			} else {
				edit.Host = ""
			}
			list = append(list, edit)
		}
		if change.GetVerb() != coordinatorv1.OSDChange_VERB_REMOVE {
			continue
		}
		if change.Osd != nil {
			list = append(list, Edit{Do: Release, Item: crush.ItemID(change.GetOsd())})
		} else {
			list = append(list, Edit{Do: Release, Item: c.Crush.BucketNamed(change.GetHost()).ID})
		}
	}
	slices.SortStableFunc(list, func(a, b Edit) int { return cmp.Compare(order(c, a), order(c, b)) })
	return list, nil
}

// order ranks edits: adding space first, then reducing it, then removals and moves.
func order(c placement.Cluster, e Edit) int {
	switch {
	case e.Do != Place:
		return 2
	case e.Weight < c.WeightOf(e.Item):
		return 1
	default:
		return 0
	}
}

// osdsOf returns the OSDs that a change affects.
func osdsOf(c placement.Cluster, change *coordinatorv1.OSDChange) ([]crush.ItemID, error) {
	switch change.GetVerb() {
	case coordinatorv1.OSDChange_VERB_PLACE:
		if change.Osd == nil {
			return nil, fault.New(fault.Invalid, "no OSD was given for host %s", change.GetHost())
		}
	case coordinatorv1.OSDChange_VERB_DRAIN, coordinatorv1.OSDChange_VERB_REMOVE:
	case coordinatorv1.OSDChange_VERB_UNSPECIFIED, coordinatorv1.OSDChange_VERB_MOVE:
		fallthrough
	default:
		return nil, fault.New(fault.Invalid, "unknown change %v to the CRUSH map: expected place, drain, remove or move", change.GetVerb())
	}
	if change.Osd != nil {
		return []crush.ItemID{crush.ItemID(change.GetOsd())}, nil
	}
	host := c.Crush.BucketNamed(change.GetHost())
	if host == nil || change.GetHost() == "" {
		return nil, fault.New(fault.NotFound, "host %q is not in the CRUSH map", change.GetHost())
	}
	if slices.ContainsFunc(host.Items, func(i crush.ItemID) bool { return i < 0 }) {
		return nil, fault.New(fault.Invalid, "the CRUSH bucket %s contains other buckets: specify individual hosts", change.GetHost())
	}
	return slices.Clone(host.Items), nil
}

// weightFor returns the weight for size, or for the OSD's disk if size is 0.
func weightFor(c placement.Cluster, osd crush.ItemID, size storage.Bytes) (crush.Weight, error) {
	if size == 0 {
		size = storage.Bytes(c.Disks[osd].Size)
	}
	if size <= 0 {
		return 0, fault.New(fault.Precondition, "osd.%d has not reported the size of its disk: start it, or specify a size", osd)
	}
	return crush.WeightOf(size), nil
}

// largerDisks returns the requested sizes of the OSDs in use whose disks are still smaller.
func largerDisks(c placement.Cluster, changes []*coordinatorv1.OSDChange) map[crush.ItemID]int64 {
	sizes := map[crush.ItemID]int64{}
	for _, change := range changes {
		osd, size := crush.ItemID(change.GetOsd()), int64(change.GetBytes())
		if now := c.Disks[osd].Size; now > 0 && size > now && c.WeightOf(osd) > 0 {
			sizes[osd] = size
		}
	}
	return sizes
}

// joinChanges joins changes into one line.
func joinChanges(lines []string) string { return strings.Join(lines, "; ") }

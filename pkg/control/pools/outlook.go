package pools

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// NewDisk is a disk that is about to become an OSD.
type NewDisk struct {
	Host, Class string
	Size        storage.Bytes
	KeepsPools  bool // the pools keep their copies and PGs, so the disk adds space
}

// Outlook is the effect of a NewDisk, once the pools have their copies and PGs and the data is balanced.
type Outlook struct {
	// Copies and NewCopies are those of the pools for users' data. MoreCopies is the most that any pool gains.
	Copies, NewCopies, MoreCopies int
	// KeepsPools is also set if IsTooFull is: the disks allow more copies, but the data would not fit.
	KeepsPools, IsTooFull bool
	// Usable and NewUsable are the stored data plus the free space, without copies.
	Usable, NewUsable storage.Bytes
	FullestHost       string // the host that limits NewUsable, if there are several
	Bytes             storage.Bytes
}

// maxFillAfterRaise is the share of the usable space that the data may take with more copies. It stays below Ceph's warning.
const maxFillAfterRaise = 0.85

// Predict applies the rules of the later plans to a cluster whose PGs and disks are known.
func Predict(now placement.Cluster, d NewDisk, policies func(name string) []byte) (Outlook, error) {
	editor := now.Edit(d.Class)
	if err := editor.AddOSD(d.Host, d.Size); err != nil {
		return Outlook{}, err
	}
	after, err := editor.Cluster()
	if err != nil {
		return Outlook{}, err
	}
	after = after.WithReserveLike(now)
	result, err := placement.PlanChange(now, after, placement.PreferBytes)
	if err != nil {
		return Outlook{}, err
	}
	o := Outlook{KeepsPools: d.KeepsPools}
	if !d.KeepsPools {
		// The OSD is in the OSD map, and gets its weight with the pools' changes.
		w := world{osds: after.OSDs, crush: now.Crush, pgs: now.PGs, grown: after, fresh: make([]placement.NewOSD, 1)}
		raised, err := o.raise(w, policies)
		if err == nil && raised.OSDs != after.OSDs {
			if o.MoreCopies == 0 { // the OSD is filled before PGs are added
				o.Bytes += storage.Bytes(result.BytesMoved)
			}
			result, err = placement.PredictBalance(now, raised.WithReserveLike(now))
		}
		if err != nil {
			return o, err
		}
	}
	o.Usable, o.NewUsable, o.FullestHost = result.CapacityBefore, result.CapacityAfter, result.FullestHost
	o.Bytes += storage.Bytes(result.BytesMoved)
	var stored int64
	for _, pg := range now.PGs {
		stored += pg.Bytes
	}
	if o.MoreCopies > 0 && o.NewUsable > 0 && float64(stored) > maxFillAfterRaise*float64(o.NewUsable) {
		d.KeepsPools = true
		o, err = Predict(now, d, policies)
		o.IsTooFull = true
	}
	return o, err
}

// raise records what planRaise would do, and returns the cluster afterwards.
func (o *Outlook) raise(w world, policies func(string) []byte) (placement.Cluster, error) {
	after, more := w.grown, w.morePGs("", policies)
	for i := range w.osds.Pools {
		p := &w.osds.Pools[i]
		named, err := w.hasFixedCopies(p, policies)
		if err != nil {
			return after, err
		}
		if named || !raiseAppliesTo(p, "") {
			continue
		}
		r, err := w.raiseOf(p)
		if err != nil {
			return after, err
		}
		pgs := max(p.PGs, more[p.Name])
		if r == nil && pgs == p.PGs {
			continue
		}
		if after, err = after.WithPool(p, r, pgs); err != nil {
			return after, err
		}
		o.Bytes += movedByPGs(w.cluster().Stored(p), Set{From: State{PGs: p.PGs}, To: State{PGs: pgs}})
		if r == nil {
			continue
		}
		o.Bytes, o.MoreCopies = o.Bytes+r.Bytes, max(o.MoreCopies, r.To.Size-r.From.Size)
		if !placement.HasOnlyMetadata(p.Name, p.Application) {
			o.Copies, o.NewCopies = r.From.Size, r.To.Size
		}
	}
	return after, nil
}

// MoreCopies returns the most copies that a plan for all pools adds to one. state is the state that the plan was computed from.
func MoreCopies(p plan.Plan, state json.RawMessage) (most int, _ error) {
	var before, after map[string]State
	if err := errors.Join(json.Unmarshal(state, &before), json.Unmarshal(p.State, &after)); err != nil {
		return 0, fmt.Errorf("read the pools of plan %s: %w", p.ID, err)
	}
	for name, pool := range after {
		most = max(most, pool.Size-before[name].Size)
	}
	return most, nil
}

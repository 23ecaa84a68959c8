package pools

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// NewDisk is a disk that is about to become an OSD.
type NewDisk struct {
	Host string
	Size storage.Bytes
}

// Hardware is a change of the cluster's disks.
type Hardware struct {
	Growth

	Disks  []NewDisk
	Class  string         // of the Disks
	Drains []crush.ItemID // OSDs whose data moves to the others
	// KeepsPools means that the pools keep their copies and PGs, so that new disks add space.
	KeepsPools bool
}

// Outlook is the effect of a change of the Hardware, once the pools have their copies and PGs and the data is balanced.
type Outlook struct {
	// Copies and NewCopies are those of the pools for users' data. MoreCopies is the most that any pool gains.
	Copies, NewCopies, MoreCopies int
	// Raises is set if a pool gets more copies, a wider spread, or its missing copies.
	Raises bool
	// KeepsPools is also set if IsTooFull is: the disks allow more copies or a wider spread, but the data would not fit.
	KeepsPools, IsTooFull bool
	// SpreadsSingleCopy is set if a pool's only copy is on one host now, and on several afterwards.
	SpreadsSingleCopy bool
	// Usable and NewUsable are the stored data plus the free space, without copies.
	Usable, NewUsable storage.Bytes
	FullestHost       string // the host that limits NewUsable, if there are several
	Bytes             storage.Bytes
	MayFail           int // the disks that may fail meanwhile; Ceph keeps each old copy until the new one is complete

	copied []string // the pools that are raised to two or more copies
}

// maxFillAfterRaise is the share of the usable space that the data may take with more copies. It stays below Ceph's warning.
const maxFillAfterRaise = 0.85

// Predict applies the rules of the later plans to a cluster whose PGs and disks are known. It returns fault.Precondition if the data of
// drained OSDs has no place.
func Predict(now placement.Cluster, h Hardware, policies func(name string) []byte) (o Outlook, err error) {
	o.KeepsPools = h.KeepsPools
	if o.MayFail, err = now.DisksThatMayFail(); err != nil {
		return o, err
	}
	path, err := h.pathFrom(now.WithoutDownOSDs()) // no stage starts before they are up or out
	if err != nil {
		return o, err
	}
	result, err := placement.PlanChange(path.Before, path.After.WithReserveLike(now), placement.PreferBytes)
	if err == nil && len(h.Drains) > 0 {
		err = checkDrain(path, result)
	}
	if err == nil && !h.KeepsPools {
		result, err = o.changePools(path, h.Growth, result, policies)
	}
	if err != nil {
		return o, err
	}
	o.Usable, o.NewUsable, o.FullestHost = result.CapacityBefore, result.CapacityAfter, result.FullestHost
	o.Bytes += storage.Bytes(result.BytesMoved)
	var stored int64
	for _, pg := range now.PGs {
		stored += pg.Bytes
	}
	if o.Raises && o.NewUsable > 0 && float64(stored) > maxFillAfterRaise*float64(o.NewUsable) {
		h.KeepsPools = true
		o, err = Predict(now, h, policies)
		o.IsTooFull = true
		return o, err
	}
	for i := range now.OSDs.Pools {
		if p := &now.OSDs.Pools[i]; !slices.Contains(o.copied, p.Name) && !placement.HasOnlyMetadata(p.Name, p.Application) {
			o.SpreadsSingleCopy = o.SpreadsSingleCopy || now.SpreadsSingleCopy(path.After, p)
		}
	}
	return o, nil
}

func (h Hardware) pathFrom(now placement.Cluster) (_ placement.Path, err error) {
	editor := now.Edit(h.Class)
	for i, d := range h.Disks {
		if now.Crush.BucketNamed(d.Host) == nil && !slices.ContainsFunc(h.Disks[:i], func(other NewDisk) bool { return other.Host == d.Host }) {
			err = errors.Join(err, editor.AddHost(d.Host, nil))
		}
		err = errors.Join(err, editor.AddOSD(d.Host, d.Size))
	}
	for _, osd := range h.OSDs {
		err = errors.Join(err, editor.Weigh(osd.ID, osd.Weight))
	}
	for _, osd := range h.Drains {
		err = errors.Join(err, editor.Weigh(osd, 0))
	}
	if err != nil {
		return placement.Path{}, err
	}
	return editor.Path()
}

func checkDrain(path placement.Path, change *placement.Change) error {
	waves, err := placement.PlanWaves(path, change, placement.WaveOptions{Backfills: math.MaxInt32})
	if err != nil || len(waves.LeftOut) == 0 {
		return err
	}
	return fault.New(fault.Precondition, "the data has no other place (%s): add a larger disk first, or delete data",
		strings.Join(slices.Concat(change.Short(), waves.Why), "; "))
}

// changePools records what PlanRaiseWith would do. It takes and returns the effect of the balancing.
func (o *Outlook) changePools(
	path placement.Path, g Growth, balance *placement.Change, policies func(string) []byte,
) (_ *placement.Change, err error) {
	now, raised := path.Before, path.After
	// The OSDs are in the OSD map, and get their weights with the pools' changes.
	w := world{osds: raised.OSDs, crush: now.Crush, pgs: now.PGs, grown: raised, fresh: make([]placement.NewOSD, 1), only: g.Pools}
	if raised, err = o.raise(w, policies); err != nil {
		return nil, err
	}
	more := w.morePGs("", policies)
	maps.DeleteFunc(more, func(pool string, _ uint32) bool {
		named, _ := w.hasFixedCopies(w.pool(pool), policies) // raise has reported the error
		return named
	})
	if !o.Raises && len(more) == 0 {
		return balance, nil
	}
	from := now // the cluster whose PGs are split
	if o.Raises {
		from = raised
	}
	split, errSplit := withPGs(from, more)
	last, errLast := withPGs(raised, more)
	if err := errors.Join(errSplit, errLast); err != nil {
		return nil, err
	}
	copied, errCopy := now.BytesTo(from)
	moved, errMove := from.BytesTo(split)
	o.Bytes = copied + moved
	result, err := placement.PredictBalance(now, last.WithReserveLike(now))
	if err := errors.Join(errCopy, errMove, err); err != nil || o.Raises {
		return result, err
	}
	if balance, err = placement.PlanChange(split, last, placement.PreferBytes); err == nil {
		result.BytesMoved = balance.BytesMoved
	}
	return result, err
}

func withPGs(c placement.Cluster, pgs map[string]uint32) (_ placement.Cluster, err error) {
	for i := 0; i < len(c.OSDs.Pools) && err == nil; i++ {
		if p := &c.OSDs.Pools[i]; pgs[p.Name] > 0 {
			c, err = c.WithPool(p, nil, pgs[p.Name])
		}
	}
	return c, err
}

// raise records the pools' new copies, and returns the cluster with them.
func (o *Outlook) raise(w world, policies func(string) []byte) (placement.Cluster, error) {
	after := w.grown
	for i := range w.osds.Pools {
		p := &w.osds.Pools[i]
		named, err := w.hasFixedCopies(p, policies)
		if err != nil {
			return after, err
		}
		r, err := w.raiseOf(p)
		if err != nil {
			return after, err
		}
		if r == nil || named || !w.raiseAppliesTo(p, "") {
			continue
		}
		if after, err = after.WithPool(p, r, p.PGs); err != nil {
			return after, err
		}
		o.Raises, o.MoreCopies = true, max(o.MoreCopies, r.To.Size-r.From.Size)
		if r.To.Size > 1 {
			o.copied = append(o.copied, p.Name)
		}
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

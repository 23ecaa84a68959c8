package pools

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/health/pgstate"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// KindGrow is the kind of the step that gives pools their new rules and sizes, and then gives new OSDs their weights. In this order, data
// reaches a new host only as an additional copy: Ceph keeps a PG's old copies until all new ones are complete. The step raises min_size
// when the copies exist.
const KindGrow plan.Kind = "pool-grow"

// Grows reports whether a plan has a KindGrow step.
func Grows(p plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool { return s.Kind == KindGrow })
}

// Changes reports whether a plan creates or changes pools.
func Changes(p plan.Plan) bool {
	return slices.ContainsFunc(p.Steps, func(s plan.Step) bool {
		return slices.Contains([]plan.Kind{KindCreate, KindSet, KindMinSizeOne, KindRaise, KindGrow}, s.Kind)
	})
}

// growArgs holds the arguments of a KindGrow step.
type growArgs struct {
	Pools []Raise            `json:"pools"`
	OSDs  []placement.NewOSD `json:"osds"`
}

// withGrowStep merges the KindRaise steps of a plan into one KindGrow step, because the weights affect all pools at once. Steps that add
// PGs follow it.
func (w world) withGrowStep(p plan.Plan) (plan.Plan, error) {
	args, raised, bytes := growArgs{OSDs: w.fresh}, map[string]bool{}, storage.Bytes(0)
	var later []plan.Step
	for _, step := range p.Steps {
		if step.Kind != KindRaise {
			later = append(later, step)
			continue
		}
		var r Raise
		if err := json.Unmarshal(step.Args, &r); err != nil {
			return p, fmt.Errorf("decode step: %w", err)
		}
		last := r.To
		r.To.PGs, r.MovesPGs = r.From.PGs, false
		args.Pools, raised[r.Name], bytes = append(args.Pools, r), true, bytes+r.Copies.Bytes
		p.Notes = append(p.Notes, "pool "+r.Name+": "+cmp.Or(changes(&r.Copies, r.Set), "gets missing copies back"))
		if last != r.To {
			split, _, err := w.setStep(w.pool(r.Name), Set{Name: r.Name, From: r.To, To: last, MovesPGs: true}, nil)
			if err != nil {
				return p, err
			}
			later = append(later, split)
		}
	}
	for i := range w.osds.Pools {
		if pool := &w.osds.Pools[i]; !raised[pool.Name] && w.cluster().SpreadsSingleCopy(w.grown, pool) {
			p.Notes = append(p.Notes, fmt.Sprintf("pool %s keeps its single copy, which Ceph spreads over the hosts: "+
				"the failure of any host then loses data of this pool", pool.Name))
		}
	}
	var names []string
	for _, osd := range w.fresh {
		names = append(names, fmt.Sprintf("osd.%d on %s", osd.ID, osd.Host))
	}
	data, err := json.Marshal(args)
	if err != nil {
		return p, fmt.Errorf("encode step: %w", err)
	}
	p.Steps = slices.Insert(later, 0, plan.Step{
		Kind: KindGrow, Executor: "coordinator", Requires: []string{"the pools are unchanged, and the new OSDs are up"}, Redundancy: -1,
		What: "start to use " + strings.Join(names, ", ") + ", and wait for the new copies", Args: data, Sync: bytes,
	})
	return p, nil
}

// grow implements a KindGrow step.
type grow struct {
	growArgs
	*meter

	cluster ceph.Cluster
}

var _ executor.Step = (*grow)(nil)

func (g *grow) stepFor(pool Raise) *raise {
	return &raise{set: &set{Set: pool.Set, cluster: g.cluster, meter: g.meter}, want: pool}
}

// remaining returns the OSDs that have no weight yet. It fails if one of them is not usable.
func (g *grow) remaining(w world) (list []placement.NewOSD, err error) {
	usable := w.cluster().Weightless()
	for _, osd := range g.OSDs {
		if host := w.crush.Holder(osd.ID); host != nil && host.Name == osd.Host && host.Weights[slices.Index(host.Items, osd.ID)] > 0 {
			continue
		}
		if !slices.Contains(usable, placement.NewOSD{ID: osd.ID, Host: osd.Host}) {
			return nil, fault.New(fault.Precondition,
				"osd.%d is down, out or no longer on host %s: start it and resume the plan, or create a new plan", osd.ID, osd.Host)
		}
		list = append(list, osd)
	}
	return list, nil
}

// Check fails if a pool was changed outside the plan, or if a new OSD is not usable.
func (g *grow) Check(ctx context.Context) (executor.State, error) {
	w, err := readWithRetry(ctx, g.cluster, g.heartbeat)
	if err != nil {
		return executor.Todo, err
	}
	left, err := g.remaining(w)
	if err != nil {
		return executor.Todo, err
	}
	done, untouched := len(left) == 0, len(left) == len(g.OSDs)
	for _, pool := range g.Pools {
		now := w.state(pool.Name)
		done = done && now == pool.To && g.stepFor(pool).isRecorded(w)
		untouched = untouched && now == pool.From
		widest := g.stepFor(pool).set // the monitors raise min_size together with the size
		widest.To.MinSize = max(pool.To.MinSize, pool.To.Size)
		if _, err := widest.Check(ctx); err != nil {
			return executor.Todo, err
		}
	}
	switch {
	case done:
		return executor.Done, nil
	case untouched:
		return executor.Todo, nil
	}
	return executor.Begun, nil
}

// Do changes all pools, sets the weights, waits for the copies, and raises min_size.
func (g *grow) Do(ctx context.Context) error {
	var awaited []string
	for _, pool := range g.Pools {
		if err := g.stepFor(pool).start(ctx); err != nil {
			return err
		}
		if !pool.Copies.Undersized() {
			awaited = append(awaited, pool.Name)
		}
	}
	if err := g.setWeights(ctx); err != nil {
		return err
	}
	// A PG that keeps all its copies on the old host is complete before it has moved.
	isPlaced := func(s pgstate.State) bool { return s.Complete() && s.Settled() }
	all := &set{cluster: g.cluster, meter: g.meter}
	if err := all.awaitPools(ctx, awaited, isPlaced); err != nil {
		return err
	}
	var peering []string
	for _, pool := range g.Pools {
		step := g.stepFor(pool)
		_, last := step.options()
		if err := step.apply(ctx, last); err != nil {
			return err
		}
		if len(last) > 0 {
			peering = append(peering, pool.Name)
		}
		if err := step.recordCopies(ctx, step.targetRecord()); err != nil {
			return err
		}
	}
	return all.awaitPeering(ctx, peering...)
}

// setWeights sets all weights with one new CRUSH map.
func (g *grow) setWeights(ctx context.Context) error {
	err := ceph.Patiently(ctx, g.heartbeat, func() error {
		w, err := read(ctx, g.cluster)
		if err != nil {
			return err
		}
		left, err := g.remaining(w)
		if err != nil || len(left) == 0 {
			return err
		}
		return SetWeights(ctx, g.cluster, left)
	})
	if err != nil {
		return fmt.Errorf("set the CRUSH weights of the new OSDs: %w", err)
	}
	return nil
}

// start sets the pool's rule and size, keeps its min_size, and does not wait for the copies.
func (r *raise) start(ctx context.Context) error {
	if err := r.recordCopies(ctx, placement.Note(r.want.Copies.From, r.want.Copies.To)); err != nil {
		return err
	}
	if err := r.changeRule(ctx); err != nil || r.To.Size == r.From.Size {
		return err
	}
	if err := r.apply(ctx, [][2]string{{"size", strconv.Itoa(r.To.Size)}}); err != nil {
		return err
	}
	return r.waitWithMinSize(ctx)
}

// Verify checks that the pools and the weights match the plan.
func (g *grow) Verify(ctx context.Context) error {
	state, err := g.Check(ctx)
	if err == nil && state != executor.Done {
		return fault.New(fault.Precondition, "a pool or a CRUSH weight was changed while the step ran: resume the plan")
	}
	return err
}

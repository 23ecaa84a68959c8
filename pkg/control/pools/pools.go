// Package pools creates and changes the pools of a running cluster according to policies. It reads the cluster, makes plans, and implements
// their steps.
//
// Invariant: a plan records its inputs (policy, inventory, reasons), and a step changes only the pools and OSDs that it names.
//
// It must not import the packages that run plans.
package pools

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Subject returns the subject of plans for a pool.
func Subject(pool string) string { return "pool " + pool }

// State is the state of a pool that a plan is based on. The zero value is a pool that does not exist.
type State struct {
	Size    int    `json:"size,omitempty"`
	MinSize int    `json:"min_size,omitempty"`
	PGs     uint32 `json:"pg_num,omitempty"`
	Rule    string `json:"rule,omitempty"`
}

// world holds the input for planning pools.
type world struct {
	osds  *osdmap.Map
	crush *crush.Map
	pgs   map[osdmap.PG]placement.PGStat // only set if the plan depends on PG sizes
	// fresh lists the new OSDs that the plan starts to use, and grown is the cluster in which they have their weights.
	fresh     []placement.NewOSD
	grown     placement.Cluster
	halvesPGs bool // see Keeper

	only        []string // see Growth.Pools
	splitsFirst bool     // the PGs are for the OSDs of grown, even if fresh is empty
}

// withNewOSDs returns the world in which the new OSDs count as available. It adds them only if a pool gains from them, because otherwise
// package rebalance moves data to them with less load.
func (w world) withNewOSDs(ctx context.Context, c ceph.Cluster, policies func(string) []byte) (world, error) {
	fresh, err := survey.NewOSDs(ctx, c, w.cluster())
	if err != nil {
		return w, err
	}
	return w.with(fresh, policies)
}

// with is withNewOSDs for the given OSDs.
func (w world) with(fresh []placement.NewOSD, policies func(string) []byte) (_ world, err error) {
	if w.grown, err = w.cluster().WithWeights(fresh); err != nil || len(fresh) == 0 {
		return w, err
	}
	gains, err := w.gainsCopies(policies)
	if gains {
		w.fresh = fresh
	}
	return w, err
}

// gainsCopies reports whether grown gives any pool more copies, a wider spread, or its missing copies.
func (w world) gainsCopies(policies func(string) []byte) (bool, error) {
	for i := range w.osds.Pools {
		p := &w.osds.Pools[i]
		if !w.raiseAppliesTo(p, "") {
			continue
		}
		r, err := w.cluster().RaiseInto(w.grown, p)
		if err != nil {
			return false, err
		}
		if named, err := w.hasFixedCopies(p, policies); err != nil || r != nil && !named {
			return err == nil, err
		}
	}
	return false, nil
}

// target returns the cluster for which pools are planned.
func (w world) target() placement.Cluster {
	if len(w.fresh) > 0 {
		return w.grown
	}
	return w.cluster()
}

// raiseOf returns how a pool's replication can be improved, or nil.
func (w world) raiseOf(p *osdmap.Pool) (*placement.Raise, error) {
	if len(w.fresh) > 0 {
		return w.cluster().RaiseInto(w.grown, p)
	}
	return w.cluster().RaiseOf(p)
}

// replaceCrush writes a CRUSH map. The monitors reject it if their map has changed since the world was read.
func (w world) replaceCrush(ctx context.Context, c ceph.Cluster, m *crush.Map) error {
	binary, err := m.Binary()
	if err != nil {
		return fmt.Errorf("encode CRUSH map: %w", err)
	}
	return ceph.Order(ctx, c, map[string]any{"prefix": "osd setcrushmap", "prior_version": w.osds.CrushEpoch}, binary)
}

// SetWeights gives OSDs their CRUSH weights, with one new map.
func SetWeights(ctx context.Context, c ceph.Cluster, osds []placement.NewOSD) error {
	w, err := read(ctx, c)
	if err != nil {
		return err
	}
	after, err := w.cluster().WithWeights(osds)
	if err != nil {
		return err
	}
	return w.replaceCrush(ctx, c, after.Crush)
}

// SetSpread gives a replicated pool a rule with this spread, which it creates if necessary.
func SetSpread(ctx context.Context, c ceph.Cluster, pool string, spread placement.Spread) error {
	w, err := read(ctx, c)
	if err != nil {
		return err
	}
	p, root := w.pool(pool), w.root(pool, "")
	if p == nil || root == nil {
		return fault.New(fault.NotFound, "pool %s or its CRUSH root no longer exists", pool)
	}
	after, rule, err := placement.WithSpread(w.crush, root.ID, spread, p.Size)
	if err == nil && after != w.crush {
		err = w.replaceCrush(ctx, c, after)
	}
	if err != nil {
		return err
	}
	return ceph.Order(ctx, c, option(pool, "crush_rule", rule.Name), nil)
}

func read(ctx context.Context, c ceph.Cluster) (world, error) {
	now, err := survey.ReadMaps(ctx, c)
	return world{osds: now.OSDs, crush: now.Crush}, err
}

func (w world) cluster() placement.Cluster {
	return placement.Cluster{OSDs: w.osds, Crush: w.crush, PGs: w.pgs}
}

// pool returns the pool with the given name, or nil.
func (w world) pool(name string) *osdmap.Pool {
	i := slices.IndexFunc(w.osds.Pools, func(p osdmap.Pool) bool { return p.Name == name })
	if i < 0 {
		return nil
	}
	return &w.osds.Pools[i]
}

// rule returns a pool's CRUSH rule, or nil if there is none.
func (w world) rule(p *osdmap.Pool) *crush.Rule {
	if id := osdmap.RuleOf(w.crush, p); id >= 0 {
		return w.crush.Rules[id]
	}
	return nil
}

// state returns the state of the named pool.
func (w world) state(name string) State {
	p := w.pool(name)
	if p == nil {
		return State{}
	}
	s := State{Size: p.Size, MinSize: p.MinSize, PGs: p.Pending}
	if r := w.rule(p); r != nil {
		s.Rule = r.Name
	}
	return s
}

// spread returns a rule's failure domain, from its last choose step, and its device class, from its root.
func (w world) spread(r *crush.Rule) (domain, class string) {
	if r == nil {
		return "", ""
	}
	for _, s := range r.Steps {
		switch s.Op {
		case crush.OpTake:
			if b := w.crush.Bucket(crush.ItemID(s.Arg1)); b != nil {
				class = b.Class
			}
		case crush.OpChooseFirstN, crush.OpChooseIndep, crush.OpChooseleafFirstN, crush.OpChooseleafIndep:
			domain = w.typeName(int(s.Arg2))
		case crush.OpChooseMSR:
			if s.Arg1 != 1 { // a step that chooses one item keeps the previous step's domain
				domain = w.typeName(int(s.Arg2))
			}
		}
	}
	return domain, class
}

func (w world) typeName(id int) string {
	for _, t := range w.crush.Types {
		if t.ID == id {
			return t.Name
		}
	}
	return fmt.Sprint("type ", id)
}

// root returns the root bucket of a pool's rule, or nil if there is none. For a new pool, it uses the rule that the pool will get
// (placement.Advice.Rule).
func (w world) root(pool, class string) *crush.Bucket {
	if p := w.pool(pool); p != nil {
		if r := w.rule(p); r != nil {
			for _, s := range slices.Backward(r.Steps) { // use the last take step, as the spread method does
				if s.Op == crush.OpTake {
					return w.crush.Bucket(crush.ItemID(s.Arg1))
				}
			}
		}
	}
	if class != "" {
		class = "~" + class
	}
	return w.crush.BucketNamed("default" + class)
}

// inventory counts the buckets and OSDs with weight below root, from the widest type down. It omits a type above the host unless such
// buckets contain all the OSDs, because a rule for that type would drop any copies that it places on the other hosts.
func (w world) inventory(root *crush.Bucket) placement.Inventory {
	count, inside, osds := map[int]int{}, map[int]int{}, map[crush.ItemID]bool{} // by type: its buckets, and the OSDs in them
	var visit func(b *crush.Bucket) int
	visit = func(b *crush.Bucket) (n int) {
		for i, item := range b.Items {
			switch {
			case b.Weights[i] == 0:
			case item >= 0:
				osds[item], n = true, n+1
			default:
				below := w.crush.Bucket(item)
				found := visit(below)
				count[below.Type]++
				inside[below.Type] += found
				n += found
			}
		}
		return n
	}
	all := visit(root)
	types := slices.Clone(w.crush.Types)
	slices.SortFunc(types, func(a, b crush.Type) int { return b.ID - a.ID })
	var v placement.Inventory
	for _, t := range types {
		if n := count[t.ID]; n > 0 && (t.Name == "host" || inside[t.ID] >= all) {
			v.Levels = append(v.Levels, placement.Level{Type: t.Name, Count: n})
		}
	}
	v.Levels = append(v.Levels, placement.Level{Type: "osd", Count: len(osds)})
	return v
}

// ForImages lists the RBD pools that may contain volumes: those marked by AllowVolumes, and those that this package created. A pool counts
// as created by this package if its CRUSH rule has the pool's name, or if its metadata records a replica count (raising the count may
// replace the rule). ForImages queries the monitors, because the cached pool list of ceph.Cluster may lack a new pool.
func ForImages(ctx context.Context, c ceph.Cluster) ([]string, error) {
	dump, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, err
	}
	rules, err := commands.CrushRules(ctx, c)
	if err != nil {
		return nil, err
	}
	var list []string
	for _, p := range dump.Pools {
		notes, images := p.Applications["rbd"]
		created := notes[osdmap.CopiesKey] != "" || notes[volumesKey] != ""
		for _, r := range rules {
			created = created || r.ID == p.Rule && r.Name == p.Name
		}
		if images && created {
			list = append(list, p.Name)
		}
	}
	return list, nil
}

// volumesKey marks pools that are used for volumes although this package did not create them.
const volumesKey = "holdfast_volumes"

// AllowVolumes marks a pool that was created elsewhere as usable for the RBD images of volumes.
func AllowVolumes(ctx context.Context, c ceph.Cluster, pool string) error {
	err := commands.PoolEnableApplication(ctx, c, pool, "rbd")
	if err == nil {
		err = commands.PoolSetApplicationKey(ctx, c, pool, "rbd", volumesKey, "true")
	}
	if err != nil {
		return fmt.Errorf("enable pool %s for volumes: %w", pool, err)
	}
	return nil
}

// Keeper lists, explains and plans the pools of one cluster.
type Keeper struct {
	Connected func() (ceph.Cluster, error)
	// RaisesPGs makes plans that add copies also increase pg_num. The operator does not set it, because each pool's Kubernetes resource
	// determines the PG count.
	RaisesPGs bool
	// HalvesPGs lowers the threshold for merging PGs, for a cluster that has too many.
	HalvesPGs bool
}

// read reads the cluster.
func (k *Keeper) read(ctx context.Context) (c ceph.Cluster, w world, err error) {
	if c, err = k.Connected(); err == nil {
		w, err = read(ctx, c)
	}
	return c, w, err
}

// List lists all pools by name.
func (k *Keeper) List(ctx context.Context) ([]*coordinatorv1.Pool, error) {
	c, w, err := k.read(ctx)
	if err != nil {
		return nil, err
	}
	infos, err := c.Pools(ctx)
	if err != nil {
		return nil, err
	}
	if footprint, err := w.cluster().Footprint(); err == nil { // a pool without a rule must not hide the list
		survey.Correct(infos, footprint, survey.UsageOf(ctx, c))
	}
	return w.list(infos), nil
}

// Settings is like List, but omits the pools' byte counts and applications. It works without a manager.
func (k *Keeper) Settings(ctx context.Context) ([]*coordinatorv1.Pool, error) {
	_, w, err := k.read(ctx)
	if err != nil {
		return nil, err
	}
	return w.list(nil), nil
}

func (w world) list(infos []ceph.PoolInfo) []*coordinatorv1.Pool {
	var list []*coordinatorv1.Pool
	for _, p := range w.osds.Pools {
		rule := w.rule(&p)
		m := &coordinatorv1.Pool{
			Name: p.Name, Id: p.ID, Type: typeOf(p.Erasure()), Size: uint32(p.Size), MinSize: uint32(p.MinSize), PgNum: p.PGs,
		}
		l := w.layoutOf(&p)
		m.FailureDomain, m.DeviceClass = l.domain, l.class
		if rule != nil {
			m.Rule = rule.Name
		}
		for _, info := range infos {
			if info.ID == p.ID {
				m.StoredBytes, m.AvailableBytes, m.Applications = uint64(info.Stored), uint64(info.MaxAvail), info.Applications
			}
		}
		list = append(list, m)
	}
	slices.SortFunc(list, func(a, b *coordinatorv1.Pool) int { return strings.Compare(a.GetName(), b.GetName()) })
	return list
}

// Explain returns a placement.Explanation of a pool's balance, as JSON.
func (k *Keeper) Explain(ctx context.Context, name string) ([]byte, error) {
	c, w, err := k.read(ctx)
	if err != nil {
		return nil, err
	}
	p := w.pool(name)
	if p == nil {
		return nil, fault.New(fault.NotFound, "pool %s does not exist", name)
	}
	now := placement.Cluster{OSDs: w.osds, Crush: w.crush}
	if err := survey.ReadPGs(ctx, c, &now); err != nil {
		return nil, err
	}
	e, err := placement.ExplainPool(now, p.ID)
	if err != nil {
		return nil, err
	}
	data, err := json.Marshal(e)
	if err != nil {
		return nil, fmt.Errorf("encode explanation: %w", err)
	}
	return data, nil
}

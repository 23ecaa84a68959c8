package pools

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// dataPools are the pools for users' data that `holdfast up` creates. The other pools stay small, and keep their few PGs.
var dataPools = [...]string{config.PoolRBD, config.PoolData, "default.rgw.buckets.data"}

// shardsPerOSD limits the shards of all pools on an average OSD. Monitors refuse more than 250 (mon_max_pg_per_osd).
const shardsPerOSD = 200

// morePGs returns a new pg_num for each pool that has too few PGs to fill its OSDs evenly. If a name is given, it only considers that pool.
// Otherwise it considers the data pools with automatic replication. It assumes at least three copies, because the same plan raises the
// pools to that number.
func (w world) morePGs(name string, policies func(string) []byte) map[string]uint32 {
	const copies = 3
	shards := 0
	for _, p := range w.osds.Pools {
		shards += int(p.PGs) * max(p.Size, copies)
	}
	more := map[string]uint32{}
	for i := range w.osds.Pools {
		p := &w.osds.Pools[i]
		if len(w.only) > 0 || !w.raiseAppliesTo(p, name) || name == "" && !slices.Contains(dataPools[:], p.Name) {
			continue
		}
		has, size, osds := int(p.PGs), max(p.Size, copies), w.target().OSDsOf(p)
		want := placement.EvenPGs(has, size, osds)
		if w.splitsFirst {
			want = placement.EvenPGs(has, size, w.grown.OSDsOf(p))
		}
		limit := w.maxPGs(p, policies)
		for want > has && (shards+(want-has)*size > shardsPerOSD*osds || limit > 0 && want > limit) {
			want /= 2
		}
		if want > has {
			more[p.Name], shards = uint32(want), shards+(want-has)*size
		}
	}
	return more
}

// maxPGs returns the limit of a pool's policies, or 0.
func (w world) maxPGs(p *osdmap.Pool, policies func(string) []byte) int {
	_, class := w.spread(w.rule(p))
	policy, _ := policyOf(p.Name, class, policies) // hasFixedCopies reports the error
	return policy.MaxPGs
}

// Suggest returns the same plan as `holdfast pool raise` if new OSDs allow more copies, or if any pool has too few PGs for its OSDs.
// Otherwise it returns a plan without steps. Subject and Parent are set in both cases. The second result is the state that the plan is
// based on.
func (k *Keeper) Suggest(ctx context.Context, policies func(name string) []byte) (plan.Plan, json.RawMessage, error) {
	c, w, err := k.read(ctx)
	if err == nil {
		w, err = w.withNewOSDs(ctx, c, policies)
	}
	if err != nil {
		return plan.Plan{}, nil, err
	}
	if len(w.fresh) > 0 {
		return k.planRaise(ctx, "", policies)
	}
	for name := range w.morePGs("", policies) {
		if named, err := w.hasFixedCopies(w.pool(name), policies); err != nil {
			return plan.Plan{}, nil, err
		} else if !named {
			return k.planRaise(ctx, "", policies)
		}
	}
	parent, err := plan.Hash(w.states())
	return plan.Plan{Subject: SubjectCopies, Parent: parent}, nil, err
}

// hasFixedCopies reports whether a policy specifies a pool's number of copies. In that case, `holdfast pool set` also decides the pool's PG
// count.
func (w world) hasFixedCopies(p *osdmap.Pool, policies func(string) []byte) (bool, error) {
	_, class := w.spread(w.rule(p))
	return Named(p.Name, class, policies)
}

// states returns the state of every pool, by name.
func (w world) states() map[string]State {
	all := map[string]State{}
	for _, p := range w.osds.Pools {
		all[p.Name] = w.state(p.Name)
	}
	return all
}

// parentState returns the state that a plan for all pools is based on. It includes the new OSDs, so that another OSD outdates the plan.
func (w world) parentState() map[string]State {
	all := w.states()
	for _, osd := range w.fresh {
		all[fmt.Sprintf("new osd.%d", osd.ID)] = State{}
	}
	return all
}

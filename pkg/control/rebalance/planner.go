package rebalance

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Planner plans for one cluster, once it is connected.
type Planner struct {
	cluster  atomic.Pointer[ceph.Cluster]
	balancer atomic.Value // holds a string
	balance  atomic.Pointer[balance]
	unpinned atomic.Pointer[unpinned]
}

// Connected sets the cluster.
func (p *Planner) Connected(c ceph.Cluster) { p.cluster.Store(&c) }

// Rebalance returns a plan for a request, and the state that it is based on. backfills is the default limit of moves per OSD and wave.
func (p *Planner) Rebalance(ctx context.Context, r *coordinatorv1.PlanRebalanceRequest, backfills int) (plan.Plan, json.RawMessage, error) {
	how := How{Backfills: int(r.GetWaveBackfills()), Bytes: int64(r.GetWaveBytes())}
	if r.GetPreferPairs() {
		how.Prefer = placement.PreferPairs
	}
	o := how.options(backfills)
	cluster, err := p.Cluster()
	if err != nil {
		return plan.Plan{}, nil, err
	}
	now, state, err := Read(ctx, cluster)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	if hasNorebalance(now.OSDs) {
		return plan.Plan{}, nil, fault.New(fault.Precondition,
			"the flag %s was set, either by a plan that is changing the CRUSH map or by an administrator. Wait until it is cleared, or run "+
				"`ceph osd unset %s`; then create a new plan", flagNorebalance, shell.Quote(flagNorebalance))
	}
	if !now.OSDs.TakesUpmaps() {
		return plan.Plan{}, nil, fault.New(fault.Precondition,
			"the cluster allows clients as old as %s, which do not support upmaps: run `ceph osd set-require-min-compat-client luminous` (this "+
				"fails while such clients are connected), then create a new plan", now.OSDs.MinCompatClient)
	}
	if o.Edits, err = editsOf(now, r.GetChanges()); err != nil {
		return plan.Plan{}, nil, err
	}
	if r.GetDryRun() {
		if o.largerDisks = largerDisks(now, r.GetChanges()); len(o.largerDisks) > 0 {
			o.why = "this estimate assumes that the disks have grown to the given sizes"
		}
	}
	created, err := Plan(now, state, o)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	data, err := json.Marshal(state)
	if err != nil {
		return plan.Plan{}, nil, fmt.Errorf("encode state: %w", err)
	}
	return created, data, nil
}

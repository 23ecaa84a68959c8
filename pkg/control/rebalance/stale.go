package rebalance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Stale describes how the cluster differs from a plan's assumptions: an OSD was marked out, a pool's pg_num changed, or the CRUSH map
// places data differently than the next step expects. Stale ignores new OSDs and pools. It also ignores upmaps, because each wave checks
// its own.
func (p *Planner) Stale(ctx context.Context, created plan.Plan, records []executor.Record) (string, error) {
	next, _ := executor.Reached(records)
	if created.Subject != Subject || next >= len(created.Steps) {
		return "", nil
	}
	cluster, err := p.Cluster()
	if err != nil {
		return "", err
	}
	var was State
	if err := json.Unmarshal(created.State, &was); err != nil {
		return "", fault.New(fault.Invalid, "read the state of plan %s: %w", created.ID, err)
	}
	now, err := readCrushState(ctx, cluster)
	if err != nil {
		return "", err
	}
	osds, pools := namesOf(now.cluster.OSDs)
	for _, each := range []struct {
		what    string
		was, is map[string]string
	}{{"the reweight of ", was.OSDs, osds}, {"pool ", was.Pools, pools}} {
		for _, name := range slices.Sorted(maps.Keys(each.was)) {
			is, exists := each.is[name]
			if !exists {
				is = "gone"
			}
			if is != each.was[name] && !isIdleOSD(created, now.cluster, name) {
				return fmt.Sprintf("%s%s was %s and is now %s", each.what, name, each.was[name], is), nil
			}
		}
	}
	var r Reshape // this also decodes a Wave step, which has a single placement hash
	if err := json.Unmarshal(created.Steps[next].Args, &r); err != nil {
		return "", fault.New(fault.Invalid, "read step of plan %s: %w", created.ID, err)
	}
	if !slices.Contains([]string{r.Places, r.Before, r.After}, now.places) {
		return "the CRUSH map places data differently from what the plan's next step expects", nil
	}
	return "", nil
}

// isIdleOSD reports whether name is an OSD that holds no data and gets none from the plan. A released OSD may have been purged.
func isIdleOSD(created plan.Plan, c placement.Cluster, name string) bool {
	var id crush.ItemID
	if n, err := fmt.Sscanf(name, "osd.%d", &id); n != 1 || err != nil || c.WeightOf(id) > 0 {
		return false
	}
	for _, step := range created.Steps {
		var r Reshape
		if json.Unmarshal(step.Args, &r) != nil || slices.ContainsFunc(r.Edits, func(e Edit) bool { return e.Item == id && e.Weight > 0 }) {
			return false
		}
	}
	return true
}

// Again plans the remainder of a plan that Finish has stopped. The new plan contains the changes from the unverified steps, followed by
// balancing. Again returns nil if there is nothing to do.
func (p *Planner) Again(
	ctx context.Context, created plan.Plan, records []executor.Record, backfills int,
) (*plan.Plan, json.RawMessage, error) {
	cluster, err := p.Cluster()
	if err != nil {
		return nil, nil, err
	}
	from, _ := executor.Reached(records)
	var o Options
	for i, step := range created.Steps[from:] {
		var r Reshape // this also decodes a Wave step, which has no edits
		if err := json.Unmarshal(step.Args, &r); err != nil {
			return nil, nil, fault.New(fault.Invalid, "read step of plan %s: %w", created.ID, err)
		}
		if i == 0 {
			o = r.How.options(backfills)
		}
		o.Edits = append(o.Edits, r.Edits...)
	}
	now, state, err := Read(ctx, cluster)
	if err != nil {
		return nil, nil, err
	}
	data, err := json.Marshal(state)
	if err != nil {
		return nil, nil, fmt.Errorf("encode state: %w", err)
	}
	o.isRest = true
	next, err := Plan(now, state, o)
	if errors.Is(err, ErrNothing) {
		return nil, data, nil
	}
	return &next, data, err
}

// Cluster returns the connected cluster, or fault.Unavailable before the first connection.
func (p *Planner) Cluster() (ceph.Cluster, error) {
	cluster := p.cluster.Load()
	if cluster == nil {
		return nil, fault.New(fault.Unavailable, "the Ceph cluster has not responded yet: check the coordinator's log")
	}
	return *cluster, nil
}

// balancerCheckInterval is how often the manager's balancer is checked. The manager logs two lines for each check.
const balancerCheckInterval = 30 * time.Second

// balancerRetryInterval is the pause while the balancer is on, or its state is unknown.
const balancerRetryInterval = 10 * time.Second

// Guard keeps the manager's balancer turned off as long as the given function reports that this process is the leader. Otherwise the two
// balancers would undo each other's work. Guard returns when ctx is done.
func (p *Planner) Guard(ctx context.Context, leads func() bool) {
	for {
		again := pollInterval
		if cluster, err := p.Cluster(); err == nil {
			state := balancerState(ctx, cluster, leads())
			again = balancerRetryInterval
			if state == "off" {
				again = balancerCheckInterval
			}
			p.balancer.Store(state)
			if leads() {
				p.measureBalance(ctx, cluster)
			} else {
				p.balance.Store(nil) // the new leader measures the balance
			}
		}
		if !wait.For(ctx, again) {
			return
		}
	}
}

// balance holds the last measurement of the cluster's balance.
type balance struct {
	usable, bound float64
	known         bool
	at            time.Time // the time of the last attempt
}

// measureInterval is how often the balance is measured. That reads and maps all PGs.
const measureInterval = 10 * time.Minute

// measureBalance measures the balance if the last measurement is old.
func (p *Planner) measureBalance(ctx context.Context, c ceph.Cluster) {
	if last := p.balance.Load(); last != nil && time.Since(last.at) < measureInterval {
		return
	}
	found := &balance{at: time.Now()} // stays unknown if the cluster cannot be read
	if now, _, err := Read(ctx, c); err == nil {
		found.usable, found.bound, err = now.Measure()
		found.known = err == nil
	}
	p.balance.Store(found)
}

// Balance returns the current and the best possible usable fraction of the raw capacity, and the time at which the leader measured them.
// The time is zero if there has been no measurement.
func (p *Planner) Balance() (usable, bound float64, at time.Time) {
	if b := p.balance.Load(); b != nil && b.known {
		return b.usable, b.bound, b.at
	}
	return 0, 0, time.Time{}
}

// balancerState returns "on", "off", or "" if the manager does not respond.
func balancerState(ctx context.Context, c ceph.Cluster, own bool) string {
	active, err := balancerActive(ctx, c)
	if err == nil && active && own {
		if _, err = c.Mgr(ctx, map[string]any{"prefix": "balancer off"}, nil); err == nil {
			active, err = balancerActive(ctx, c)
		}
	}
	switch {
	case err != nil:
		return ""
	case active:
		return "on"
	default:
		return "off"
	}
}

func balancerActive(ctx context.Context, c ceph.Cluster) (bool, error) {
	data, err := c.Mgr(ctx, map[string]any{"prefix": "balancer status"}, nil)
	if err != nil {
		return false, err
	}
	var status struct {
		Active bool `json:"active"`
	}
	if err := json.Unmarshal(data, &status); err != nil {
		return false, fmt.Errorf("read the balancer's status from %.200q: %w", data, err)
	}
	return status.Active, nil
}

// Balancer returns the last known state of the manager's balancer: "on", "off", or "" if unknown.
func (p *Planner) Balancer() string {
	state, _ := p.balancer.Load().(string)
	return state
}

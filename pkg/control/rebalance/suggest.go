package rebalance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Suggest returns a plan that gives new OSDs their weights, or that balances the cluster if existing upmaps waste much of a pool's
// capacity, or if it has a new OSD. Otherwise it returns a plan without steps. All have Subject and Parent set. The second result is the
// state that the plan is based on.
func (p *Planner) Suggest(ctx context.Context, backfills int, hasNewOSD bool) (plan.Plan, json.RawMessage, error) {
	cluster, err := p.Cluster()
	if err != nil {
		return plan.Plan{}, nil, err
	}
	now, err := survey.ReadMaps(ctx, cluster)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	state, err := stateOf(now)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	nothing := plan.Plan{Subject: Subject}
	if nothing.Parent, err = plan.Hash(state); err != nil || !isStable(now.OSDs) {
		return nothing, nil, err
	}
	o := How{}.options(backfills)
	if o.Edits, err = newOSDEdits(ctx, cluster, now); err != nil {
		return nothing, nil, err
	}
	question := fmt.Sprint(nothing.Parent, hasNewOSD)
	if len(o.Edits) == 0 && (len(state.Upmaps) == 0 && !hasNewOSD || p.unpinned.Load().holdsFor(question)) {
		return nothing, nil, nil
	}
	if err := survey.ReadPGs(ctx, cluster, &now); err != nil || now.UnknownPGs() > 0 {
		return nothing, nil, err
	}
	if len(o.Edits) > 0 {
		o.why = "new OSDs store no data until this plan gives them their weights"
	} else if hasNewOSD {
		o.why = "this makes the space of the new OSD usable"
	} else if o.why, err = whyPinned(now); err != nil {
		return nothing, nil, err
	}
	if o.why == "" {
		p.unpinned.Store(&unpinned{question, time.Now()})
		return nothing, nil, nil
	}
	created, err := Plan(now, state, o)
	if errors.Is(err, ErrNothing) {
		p.unpinned.Store(&unpinned{question, time.Now()})
		return nothing, nil, nil
	}
	if err != nil {
		return nothing, nil, err
	}
	data, err := json.Marshal(state)
	if err != nil {
		return nothing, nil, fmt.Errorf("encode state: %w", err)
	}
	return created, data, nil
}

// newOSDEdits returns the edits that give new OSDs their weights. It returns none if they would spread a single copy over several hosts.
func newOSDEdits(ctx context.Context, c ceph.Cluster, now placement.Cluster) (edits []Edit, err error) {
	fresh, err := survey.NewOSDs(ctx, c, now)
	if err != nil || !now.OSDs.TakesUpmaps() {
		return nil, err
	}
	grown, err := now.WithWeights(fresh)
	if err != nil || slices.ContainsFunc(now.OSDs.Pools, func(p osdmap.Pool) bool { return now.SpreadsSingleCopy(grown, &p) }) {
		return nil, err
	}
	return placements(fresh), nil
}

func placements(fresh []placement.NewOSD) (edits []Edit) {
	for _, osd := range fresh {
		edits = append(edits, Edit{Do: Place, Item: osd.ID, Weight: osd.Weight})
	}
	return edits
}

// PlanWith returns a plan that gives OSDs their weights and balances the cluster, and the state that it is based on. OSDs that get the
// weight 0 come last. It returns ErrNothing, or fault.Unavailable while the cluster is changing.
func (p *Planner) PlanWith(ctx context.Context, fresh []placement.NewOSD, backfills int) (plan.Plan, json.RawMessage, error) {
	cluster, err := p.Cluster()
	if err != nil {
		return plan.Plan{}, nil, err
	}
	now, state, err := Read(ctx, cluster)
	if err != nil {
		return plan.Plan{}, nil, err
	}
	if !isStable(now.OSDs) || now.UnknownPGs() > 0 {
		return plan.Plan{}, nil, fault.New(fault.Unavailable, "PGs are still being split, an OSD is down, or the flag %s is set", flagNorebalance)
	}
	o := How{AddsSpace: true}.options(backfills)
	o.Edits = placements(fresh)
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

// unpinned records that the whole search has found nothing in a state.
type unpinned struct {
	state string // its hash
	at    time.Time
}

// unpinnedLifetime limits how long that result is used, because the state does not include the sizes of the PGs.
const unpinnedLifetime = time.Hour

func (u *unpinned) holdsFor(state string) bool {
	return u != nil && u.state == state && time.Since(u.at) < unpinnedLifetime
}

// whyPinned names the pools whose capacity is wasted by upmaps, or returns "".
func whyPinned(now placement.Cluster) (string, error) {
	balance, err := placement.PlanBalance(now, placement.BalanceOptions{})
	if err != nil {
		return "", err
	}
	pinned := slices.DeleteFunc(balance.Pinned, func(pool string) bool { return placement.OfManager(pool) || pool == config.PoolRecords })
	if len(pinned) == 0 { // the manager's pool and the records pool stay small
		return "", nil
	}
	return "upmaps keep these pools from using their OSDs evenly: " + strings.Join(pinned, ", "), nil
}

// isStable reports whether the cluster is stable enough to plan: data may move, no OSD is down while still marked in, and no pool is
// splitting or merging PGs.
func isStable(m *osdmap.Map) bool {
	return !hasNorebalance(m) && !awaitsOSD(m) &&
		!slices.ContainsFunc(m.Pools, func(p osdmap.Pool) bool { return p.PGPs != p.PGs || p.Pending != p.PGs })
}

// awaitsOSD reports whether an OSD is down but still marked in, so that it will either return or be marked out.
func awaitsOSD(m *osdmap.Map) bool {
	return slices.ContainsFunc(m.OSDs, osdmap.OSD.IsDownAndIn)
}

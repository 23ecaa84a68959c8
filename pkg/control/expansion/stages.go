package expansion

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// Stage is the next plan of an expansion. The plan has no steps if the expansion is complete.
type Stage struct {
	Plan       plan.Plan
	State      json.RawMessage // the state that the plan was computed from
	MoreCopies int             // the most copies that a pool gains
}

// Request holds what the coordinators know about the running expansions.
type Request struct {
	Own       Consent // that of the asking step
	Approved  []Consent
	Policies  func(name string) []byte
	Backfills int
	// IsBalanced means that the last stage has balanced the data. Under writes, another plan would always find some moves.
	IsBalanced bool
}

// Planner plans the stages from the cluster's current state.
type Planner struct {
	Pools   *pools.Keeper
	Balance *rebalance.Planner
}

// Next returns the next stage. It returns fault.Unavailable with the cause if the expansion must wait.
func (p Planner) Next(ctx context.Context, r Request) (s Stage, _ error) {
	c, err := p.Balance.Cluster()
	if err != nil {
		return s, err
	}
	left, err := readRemaining(ctx, c, r)
	if err != nil {
		return s, err
	}
	if left.down != "" && (!r.Own.IsUrgent || r.Own.MoreCopies > 0 || len(left.weights) > 0 || left.isNewDown) {
		return s, fault.New(fault.Unavailable, "%[1]s is down: the plan continues when it runs again, or is out; if it is lost, "+
			"remove it or its machine, or run `ceph osd out %[1]s`", shell.Quote(left.down))
	}
	if left.down == "" && !left.drains && slices.ContainsFunc(r.Approved, func(c Consent) bool { return !c.KeepsPools }) {
		g := pools.Growth{OSDs: left.weights}
		for _, c := range r.Approved {
			g.Pools, g.IsUrgent = append(g.Pools, c.Pools...), g.IsUrgent || c.IsUrgent
		}
		if s.Plan, s.State, err = p.Pools.PlanRaiseWith(ctx, g, r.Policies); err == nil {
			s.MoreCopies, err = pools.MoreCopies(s.Plan, s.State)
		}
		if !errors.As(err, new(pools.NothingToRaiseError)) {
			return s, err
		}
	}
	isDegraded, err := checkClean(ctx, c, len(left.weights) > 0 || r.Own.IsUrgent)
	if err != nil || len(left.weights) == 0 && (r.IsBalanced || isDegraded || left.down != "") {
		return Stage{}, err
	}
	if s.Plan, s.State, err = p.Balance.PlanWith(ctx, left.weights, r.Backfills); errors.Is(err, rebalance.ErrNothing) {
		return Stage{}, nil
	}
	return s, err
}

// remaining is the work on the CRUSH map that the approved plans have left.
type remaining struct {
	weights   []placement.NewOSD // the new OSDs with the weights for their sizes, and then the old ones with 0
	drains    bool
	down      string // an OSD that is down and in
	isNewDown bool   // one of those is a new one
}

// readRemaining puts replacements first, because the pools must not count on OSDs that are about to leave.
func readRemaining(ctx context.Context, c ceph.Cluster, r Request) (left remaining, _ error) {
	dump, err := commands.OSDDump(ctx, c)
	if err != nil {
		return left, err
	}
	now, err := survey.ReadMaps(ctx, c)
	if err != nil {
		return left, err
	}
	var drained []placement.NewOSD
	uuids := map[crush.ItemID]string{}
	for _, osd := range dump.OSDs {
		id := crush.ItemID(osd.ID)
		uuids[id] = osd.UUID
		if osd.In == 0 && slices.Contains(r.Own.OSDs, osd.UUID) {
			return left, fault.New(fault.Precondition, "the new osd.%d is out: see `holdfast status`, then resume or abandon the plan", id)
		}
		if osd.Missing() {
			left.down, left.isNewDown = fmt.Sprintf("osd.%d", id), left.isNewDown || r.adds(osd.UUID, false)
		}
		if now.WeightOf(id) > 0 && slices.ContainsFunc(r.Approved, func(c Consent) bool { return slices.Contains(c.Drains, osd.UUID) }) {
			drained, left.drains = append(drained, placement.NewOSD{ID: id}), true
		}
	}
	fresh := slices.DeleteFunc(now.Weightless(), func(osd placement.NewOSD) bool { return !r.adds(uuids[osd.ID], left.drains) })
	left.weights, err = survey.WithSizes(ctx, c, fresh)
	left.weights = append(left.weights, drained...)
	return left, err
}

// adds reports whether an approved plan, or only a replacement, has an OSD as a new one.
func (r Request) adds(uuid string, onlyReplacements bool) bool {
	return slices.ContainsFunc(r.Approved, func(c Consent) bool {
		return slices.Contains(c.OSDs, uuid) && (!onlyReplacements || len(c.Drains) > 0)
	})
}

// checkClean returns fault.Unavailable unless Ceph has put all data that it can into its place, and reports whether copies are missing.
func checkClean(ctx context.Context, c ceph.Cluster, mayLackCopies bool) (isDegraded bool, _ error) {
	switch pgs, err := ceph.LookAtPGs(ctx, c); {
	case err != nil:
		return false, err
	case pgs.Partial:
		return false, fault.New(fault.Unavailable, "not all OSDs have reported their PGs yet")
	case mayLackCopies && !pgs.Busy:
		return pgs.Degraded > 0 || !pgs.Settled(), nil
	case !pgs.Settled():
		return false, fault.New(fault.Unavailable, "some PGs are not clean yet: %s", pgs.Restless)
	case pgs.Degraded > 0:
		return true, fault.New(fault.Unavailable, "%d objects lack a copy: see `holdfast status`", pgs.Degraded)
	}
	return false, nil
}

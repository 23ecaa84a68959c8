package expansion

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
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
func (p Planner) Next(ctx context.Context, r Request) (Stage, error) {
	c, err := p.Balance.Cluster()
	if err != nil {
		return Stage{}, err
	}
	fresh, err := weightless(ctx, c, r.Approved)
	if err != nil {
		return Stage{}, err
	}
	var s Stage
	if slices.ContainsFunc(r.Approved, func(c Consent) bool { return !c.KeepsPools }) {
		if s.Plan, s.State, err = p.Pools.PlanRaiseWith(ctx, fresh, r.Policies); err == nil {
			s.MoreCopies, err = pools.MoreCopies(s.Plan, s.State)
		}
		if !errors.As(err, new(pools.NothingToRaiseError)) {
			return s, err
		}
	}
	if err := checkClean(ctx, c, len(fresh) > 0); err != nil || r.IsBalanced && len(fresh) == 0 {
		return Stage{}, err
	}
	if s.Plan, s.State, err = p.Balance.PlanWith(ctx, fresh, r.Backfills); errors.Is(err, rebalance.ErrNothing) {
		return Stage{}, nil
	}
	return s, err
}

// weightless returns the approved OSDs that have no CRUSH weight yet, with the weights for their sizes.
func weightless(ctx context.Context, c ceph.Cluster, approved []Consent) (fresh []placement.NewOSD, _ error) {
	dump, err := commands.OSDDump(ctx, c)
	if err != nil {
		return nil, err
	}
	var ids []crush.ItemID
	for _, osd := range dump.OSDs {
		if !slices.ContainsFunc(approved, func(c Consent) bool { return c.OSD == osd.UUID }) {
			continue
		}
		if osd.Up == 0 || osd.In == 0 {
			return nil, fault.New(fault.Unavailable, "the new osd.%d is down or out: see `holdfast status`", osd.ID)
		}
		ids = append(ids, crush.ItemID(osd.ID))
	}
	now, err := survey.ReadMaps(ctx, c)
	if err != nil {
		return nil, err
	}
	sizes, err := commands.OSDDF(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, osd := range now.Weightless() {
		if !slices.Contains(ids, osd.ID) {
			continue
		}
		i := slices.IndexFunc(sizes, func(u commands.OSDUsage) bool { return u.ID == int(osd.ID) && u.KB > 0 })
		if i < 0 {
			return nil, fault.New(fault.Unavailable, "osd.%d has not reported its size yet", osd.ID)
		}
		osd.Weight = crush.WeightOf(storage.Bytes(sizes[i].KB) * storage.KiB)
		fresh = append(fresh, osd)
	}
	return fresh, nil
}

// checkClean returns fault.Unavailable unless all data is in its place. Missing copies may need an unused OSD.
func checkClean(ctx context.Context, c ceph.Cluster, hasUnusedOSD bool) error {
	switch pgs, err := ceph.LookAtPGs(ctx, c); {
	case err != nil:
		return err
	case pgs.Partial:
		return fault.New(fault.Unavailable, "not all OSDs have reported their PGs yet")
	case !pgs.Settled():
		return fault.New(fault.Unavailable, "some PGs are not clean yet: %s", pgs.Restless)
	case pgs.Degraded > 0 && !hasUnusedOSD:
		return fault.New(fault.Unavailable, "%d objects lack a copy: see `holdfast status`", pgs.Degraded)
	}
	return nil
}

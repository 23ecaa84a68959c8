package hardware

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/ceph/commands"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Approval says which plans for new OSDs the user has agreed to in advance.
type Approval int

// The approvals.
const (
	Ask           Approval = iota
	UnlessRiskier          // all but a plan that spreads the only copy over several hosts
	Always
)

// Arrival is a request to use new OSDs.
type Arrival struct {
	OSDs     []int // of those that admin.NewOSDs returns
	Approval Approval
	// Pools and KeepsPools are those of pools.Hardware.
	Pools      []string
	KeepsPools bool
	Policies   map[string][]byte
	// IsComplete means that no other OSDs are new, so that earlier proposals for others are withdrawn.
	IsComplete bool
	Leaving    []string // hosts whose OSDs are not used
}

// Offer proposes an expansion for the OSDs that no plan includes yet. It needs cluster version 6. It returns the plan, or nil if none is
// needed, and fault.Unavailable until the manager knows the OSDs' sizes.
func Offer(ctx context.Context, c ceph.Cluster, api Coordinators, a Arrival) (*v1.Plan, error) {
	known, err := readOffers(ctx, api)
	if err != nil {
		return nil, err
	}
	now, err := survey.ReadMaps(ctx, c)
	if err != nil {
		return nil, err
	}
	dump, err := commands.OSDDump(ctx, c) // after the plans, or an OSD whose plan has just ended would still lack its weight
	if err != nil {
		return nil, err
	}
	h := pools.Hardware{Growth: pools.Growth{Pools: a.Pools}, KeepsPools: a.KeepsPools || known.removesOSD}
	consent := expansion.Consent{Pools: a.Pools}
	for _, fresh := range now.Weightless() {
		i := slices.IndexFunc(dump.OSDs, func(o commands.OSD) bool { return o.ID == int(fresh.ID) })
		isNew := i >= 0 && slices.Contains(a.OSDs, dump.OSDs[i].ID) && !slices.Contains(a.Leaving, fresh.Host)
		if isNew && !slices.Contains(known.included, dump.OSDs[i].UUID) {
			h.OSDs, consent.OSDs = append(h.OSDs, fresh), append(consent.OSDs, dump.OSDs[i].UUID)
		}
	}
	p := describe(h.OSDs)
	var waiting *v1.Plan
	for _, m := range known.proposed {
		switch isSame := m.GetSubject() == p.Subject; {
		case isSame && a.Approval == Ask && waiting == nil:
			waiting = m
		case isSame, a.IsComplete:
			err = errors.Join(err, api.Withdraw(ctx, m.GetId()))
		}
	}
	if err != nil || waiting != nil || len(h.OSDs) == 0 {
		return waiting, err
	}
	outlook, err := predict(ctx, c, &now, h, a.Policies)
	if err != nil {
		return nil, fmt.Errorf("predict the effect of the new OSDs: %w", err)
	}
	consent.IsUrgent = expansion.IsUrgent(now)
	m, err := propose(ctx, api, p, func(p plan.Plan) (plan.Plan, error) { return expansion.Extend(p, 0, consent, outlook) })
	if err == nil && (a.Approval == Always || a.Approval == UnlessRiskier && !outlook.SpreadsSingleCopy) {
		err = api.Approve(ctx, m)
	}
	return m, err
}

func predict(
	ctx context.Context, c ceph.Cluster, now *placement.Cluster, h pools.Hardware, policies map[string][]byte,
) (o pools.Outlook, err error) {
	if h.OSDs, err = survey.WithSizes(ctx, c, h.OSDs); err != nil {
		return o, err
	}
	if err := survey.ReadPGs(ctx, c, now); err != nil {
		return o, fault.As(fault.Unavailable, err)
	}
	return pools.Predict(*now, h, func(name string) []byte { return policies[name] })
}

// arrivalPrefix starts the subjects of Offer's plans.
const arrivalPrefix = "new OSDs "

// maxNames limits the OSDs and hosts in a plan's title.
const maxNames = 4

func describe(osds []placement.NewOSD) plan.Plan {
	var ids, names []string
	for _, o := range osds {
		ids, names = append(ids, fmt.Sprint(o.ID)), append(names, fmt.Sprintf("osd.%d on %s", o.ID, o.Host))
	}
	if len(names) > maxNames {
		names = append(names[:maxNames-1], fmt.Sprintf("%d more OSDs", len(names)-maxNames+1))
	}
	return plan.Plan{Subject: arrivalPrefix + strings.Join(ids, ","), What: "start to use " + strings.Join(names, ", ")}
}

// offers is what the unfinished plans do with OSDs.
type offers struct {
	proposed   []*v1.Plan // by Offer
	included   []string   // the UUIDs of the OSDs that approved plans give their weights
	movesData  bool       // an approved plan changes the pools or the placement
	removesOSD bool       // the pools must not count on all OSDs
}

func readOffers(ctx context.Context, api Coordinators) (o offers, _ error) {
	list, err := api.Plans(ctx, false)
	if err != nil {
		return o, err
	}
	for _, m := range list {
		isOwn := strings.HasPrefix(m.GetSubject(), arrivalPrefix)
		if coordinatorapi.PhaseOf(m) == plan.Proposed {
			if isOwn {
				o.proposed = append(o.proposed, m)
			}
			continue
		}
		o.movesData = o.movesData || m.GetSubject() == rebalance.Subject || m.GetSubject() == pools.SubjectCopies
		if !isOwn && !strings.HasPrefix(m.GetSubject(), osd.Subject+" ") {
			continue
		}
		p, err := api.Body(ctx, m.GetId())
		if err != nil {
			return o, err
		}
		o.included, o.removesOSD = append(o.included, expansion.ConsentOf(p).OSDs...), o.removesOSD || osd.Purges(p)
		for uuid, r := range osd.Prepared(p) {
			if r.OwnWeight > 0 {
				o.included = append(o.included, uuid)
			}
		}
	}
	return o, nil
}

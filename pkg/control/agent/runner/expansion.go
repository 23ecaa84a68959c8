package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/control/rebalance"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
)

// outlookTimeout limits the wait for the coordinators and Ceph's manager.
const outlookTimeout = 30 * time.Second

// site is what the prediction of an expansion needs.
type site struct {
	placement.Cluster

	host     string
	policies map[string][]byte
}

// readSite returns fault.Unsupported with the cause if a plan cannot include an expansion.
func (o *OSDs) readSite(ctx context.Context, n *osd.Node) (s site, err error) {
	if o.Policies == nil {
		return s, fault.New(fault.Unsupported, "this agent has no coordinators")
	}
	ctx, cancel := context.WithTimeout(ctx, outlookTimeout)
	defer cancel()
	if s.policies, err = o.Policies(ctx); err != nil {
		return s, err
	}
	if s.Cluster, err = survey.ReadMaps(ctx, n.Cluster); err != nil {
		return s, err
	}
	switch {
	case len(s.OSDs.Pools) == 0:
		return s, fault.New(fault.Unsupported, "the cluster has no pools")
	case !s.OSDs.TakesUpmaps():
		return s, fault.New(fault.Unsupported, "the cluster allows clients that do not support upmaps")
	case survey.ReadPGs(ctx, n.Cluster, &s.Cluster) != nil:
		return s, fault.New(fault.Unsupported, "Ceph's manager does not respond")
	}
	s.host, err = n.CrushHost()
	return s, err
}

func (s site) predict(p plan.Plan, h pools.Hardware) (pools.Outlook, error) {
	for _, r := range osd.Prepared(p) {
		i := slices.IndexFunc(p.Disks, func(d plan.Disk) bool { return d.ID == plan.DiskID(r.Disk) })
		h.Disks, h.Class = append(h.Disks, pools.NewDisk{Host: s.host, Size: p.Disks[i].Size}), r.Class
	}
	slices.SortFunc(h.Disks, func(a, b pools.NewDisk) int { return cmp.Compare(a.Size, b.Size) })
	return pools.Predict(s.Cluster, h, func(name string) []byte { return s.policies[name] })
}

// planExpansion plans new OSDs, and the copies and the balancing that follow them.
func (o *OSDs) planExpansion(ctx context.Context, n *osd.Node, requests []osd.Request, keepsCopies bool) (plan.Plan, error) {
	plain, err := n.NewPlan(ctx, requests...)
	if err != nil || o.Host != "" { // on Kubernetes, the operator proposes the expansion
		return plain, err
	}
	s, err := o.readSite(ctx, n)
	if errors.Is(err, fault.Unavailable) { // without the expansion, Ceph could spread a single copy
		return plain, fmt.Errorf("predict the effect of the disk: %w", err)
	}
	var outlook pools.Outlook
	if err == nil {
		outlook, err = s.predict(plain, pools.Hardware{KeepsPools: keepsCopies || s.wouldTieToFile(n, len(requests))})
	}
	if err != nil {
		plain.Notes = append(plain.Notes, fmt.Sprintf("the plan ends with the OSD, because %v; `holdfast status` then shows the next step", err))
		return plain.Seal(plain.Redundancy)
	}
	consent := expansion.Consent{IsUrgent: expansion.IsUrgent(s.Cluster)}
	for i, r := range requests {
		consent.OSDs = append(consent.OSDs, r.UUID)
		if !consent.IsUrgent && s.Crush.BucketNamed(s.host) != nil { // a cluster in need uses the OSD at once, unless it has several machines
			requests[i].WeightlessIn = s.host
		}
	}
	p, err := n.NewPlan(ctx, requests...)
	if err != nil {
		return p, err
	}
	if outlook.NewCopies > outlook.Copies {
		p.Notes = append(p.Notes, "to get space in place of copies, use --keep-copies")
	}
	return expansion.Extend(p, len(p.Steps), consent, outlook)
}

// wouldTieToFile reports whether a further copy would have to be in the file of a trial, which could then not be removed.
func (s site) wouldTieToFile(n *osd.Node, added int) bool {
	onDisks, copies := added, 0
	for id := range s.Disks {
		if !n.IsInFile(int(id)) {
			onDisks++
		}
	}
	for _, p := range s.OSDs.Pools {
		copies = max(copies, p.Size)
	}
	return onDisks < len(s.Disks)+added && onDisks < min(copies+added, placement.CopiesFor([]int{len(s.Disks) + added}).Size)
}

// planMove plans to remove an OSD whose data the coordinators first move straight to its successor, if it has one, and to the other OSDs.
// It returns false if Ceph must move the data as fast as it can, or the coordinators cannot.
func (o *OSDs) planMove(ctx context.Context, n *osd.Node, r agentapi.OSDRequest, successor *osd.Request) (p plan.Plan, _ bool, _ error) {
	if !r.Expand || o.Host != "" {
		return p, false, nil
	}
	old, _, err := n.PlanRemoval(ctx, r.ID, false)
	if err != nil {
		return p, true, err
	}
	s, ok := o.readCalmSite(ctx, n)
	id := crush.ItemID(r.ID)
	// A successor can only reuse the DB's space after the removal.
	if !ok || s.WeightOf(id) == 0 || s.OSDs.OSDs[id].Weight == 0 || s.HostName(r.ID) != s.host || successor != nil && old.DB != "" {
		return p, false, nil
	}
	consent := expansion.Consent{Drains: []string{old.UUID}}
	if successor == nil {
		p, err = n.RemovePlan(ctx, r.ID, r.Wipe, nil, r.Why)
	} else {
		next := *successor
		next.WeightlessIn, consent.OSDs = s.host, []string{next.UUID}
		p, err = n.AddFirstPlan(ctx, r.ID, r.Wipe, next, r.Why)
	}
	if _, drains := osd.Removes(p); err != nil || successor == nil && !drains {
		return p, true, err
	}
	outlook, err := s.predict(p, pools.Hardware{Drains: []crush.ItemID{id}, KeepsPools: true})
	if err != nil {
		return p, true, fmt.Errorf("osd.%d cannot be removed: %w", r.ID, err)
	}
	p, at := osd.WithoutDrain(p)
	p, err = expansion.Extend(p, at, consent, outlook)
	return p, true, err
}

// readCalmSite returns false unless waves could start now.
func (o *OSDs) readCalmSite(ctx context.Context, n *osd.Node) (site, bool) {
	s, err := o.readSite(ctx, n)
	if err != nil || expansion.IsUrgent(s.Cluster) {
		return s, false
	}
	problem, err := rebalance.Trouble(ctx, n.Cluster, tolerableDegraded)
	return s, err == nil && problem == ""
}

// tolerableDegraded is the share of missing copies that writes cause for a moment while other data moves.
const tolerableDegraded = 0.01

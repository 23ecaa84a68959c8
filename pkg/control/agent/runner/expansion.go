package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/survey"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// outlookTimeout limits the wait for the coordinators and Ceph's manager.
const outlookTimeout = 30 * time.Second

// planExpansion plans a new OSD, and the copies and the balancing that follow it. A cluster that needs the disk at once gets only the OSD.
func (o *OSDs) planExpansion(ctx context.Context, n *osd.Node, r osd.Request, keepsCopies bool) (plan.Plan, error) {
	plain, err := n.NewPlan(ctx, r)
	if err != nil || o.Host != "" { // on Kubernetes, the operator places the data
		return plain, err
	}
	host, err := n.CrushHost()
	if err != nil {
		return plain, err
	}
	outlook, err := o.predict(ctx, n, pools.NewDisk{Host: host, Class: r.Class, Size: plain.After, KeepsPools: keepsCopies})
	if errors.Is(err, fault.Unavailable) { // without the expansion, Ceph could spread a single copy
		return plain, fmt.Errorf("predict the effect of the disk: %w", err)
	}
	if err != nil {
		plain.Notes = append(plain.Notes, fmt.Sprintf("the plan ends with the OSD, because %v; `holdfast status` then shows the next step", err))
		return plain.Seal(plain.Redundancy)
	}
	r.WeightlessIn = host
	p, err := n.NewPlan(ctx, r)
	if err != nil {
		return p, err
	}
	return expansion.Extend(p, r.UUID, outlook)
}

// predict returns fault.Unsupported with the cause if the plan cannot include an expansion.
func (o *OSDs) predict(ctx context.Context, n *osd.Node, d pools.NewDisk) (pools.Outlook, error) {
	if o.Policies == nil {
		return pools.Outlook{}, fault.New(fault.Unsupported, "this agent has no coordinators")
	}
	ctx, cancel := context.WithTimeout(ctx, outlookTimeout)
	defer cancel()
	policies, err := o.Policies(ctx)
	if err != nil {
		return pools.Outlook{}, err
	}
	now, err := survey.ReadMaps(ctx, n.Cluster)
	if err != nil {
		return pools.Outlook{}, err
	}
	if err := survey.ReadPGs(ctx, n.Cluster, &now); err != nil {
		return pools.Outlook{}, fault.New(fault.Unsupported, "Ceph's manager does not respond")
	}
	if why := whyNoExpansion(now, d.Host); why != "" {
		return pools.Outlook{}, fault.New(fault.Unsupported, "%s", why)
	}
	onDisks, copies := 1, 0
	for id := range now.Disks {
		if !n.IsInFile(int(id)) {
			onDisks++
		}
	}
	for _, p := range now.OSDs.Pools {
		copies = max(copies, p.Size)
	}
	// A copy in a trial's file would tie the cluster to that file.
	d.KeepsPools = d.KeepsPools || onDisks <= len(now.Disks) && onDisks <= copies
	return pools.Predict(now, d, func(name string) []byte { return policies[name] })
}

// nearFullMargin is the share of a disk below Ceph's warning in which data cannot wait for a plan: plans pause at that warning.
const nearFullMargin = 0.05

// whyNoExpansion returns why the stages of an expansion could not run now, or "".
func whyNoExpansion(now placement.Cluster, host string) string {
	if b := now.Crush.BucketNamed(host); b == nil || b.Weight == 0 || len(now.OSDs.Pools) == 0 {
		return "this machine stores no data yet"
	}
	if !now.OSDs.TakesUpmaps() {
		return "the cluster allows clients that do not support upmaps"
	}
	for _, d := range now.Disks {
		if float64(d.Used) > (now.OSDs.Ratios.NearFull-nearFullMargin)*float64(d.Size) {
			return "an OSD is nearly full"
		}
	}
	spares, err := now.HostSpares(now.HostName)
	lacksCopies := func(p osdmap.Pool) bool { return spares[p.ID].Copies < p.Size }
	if err != nil || slices.ContainsFunc(now.OSDs.OSDs, osdmap.OSD.IsDownAndIn) || slices.ContainsFunc(now.OSDs.Pools, lacksCopies) {
		return "an OSD is down, or copies are missing"
	}
	return ""
}

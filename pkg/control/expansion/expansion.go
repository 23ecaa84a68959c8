// Package expansion is the step of a plan that follows a change of the disks: the pools get their copies and PGs, and the data moves onto
// new OSDs and off old ones.
//
// Invariant: the stages are planned when they start, and run without a question only while they stay within the Consent that the user has
// approved. Each stage is a plan of package pools or rebalance, which the coordinator runs.
//
// It must not import the coordinator or the agent; both import it.
package expansion

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
	"github.com/holdfast-storage/holdfast/pkg/placement/crush"
	"github.com/holdfast-storage/holdfast/pkg/placement/osdmap"
)

// Kind is the kind of the step. It needs cluster version 6.
const Kind plan.Kind = "pool-expand"

// Consent holds the step's arguments: the limits of what its approval covers.
type Consent struct {
	// OSDs has the UUIDs of the new OSDs, and Drains those of the OSDs that are emptied.
	OSDs   []string `json:"osd_uuids,omitempty"`
	Drains []string `json:"drains,omitempty"`
	Pools  []string `json:"pools,omitempty"` // see pools.Growth
	// IsUrgent is set if the cluster was nearly full or lacked copies. The step may then end while copies are still missing.
	IsUrgent bool `json:"urgent,omitempty"`

	// Extend sets the other fields. MoreCopies is the number of copies that a pool may gain. KeepsPools means that disks only add space.
	MoreCopies int           `json:"more_copies"`
	Raises     bool          `json:"raises,omitempty"` // see pools.Outlook
	KeepsPools bool          `json:"keeps_pools,omitempty"`
	Bytes      storage.Bytes `json:"bytes"` // the data that is expected to move
}

// IsStep reports whether a step is an expansion.
func IsStep(s plan.Step) bool { return s.Kind == Kind }

// Includes reports whether a plan has an expansion.
func Includes(p plan.Plan) bool { return slices.ContainsFunc(p.Steps, IsStep) }

// ConsentOf returns the arguments of a plan's expansion, or the zero value if it has none.
func ConsentOf(p plan.Plan) (c Consent) {
	if i := slices.IndexFunc(p.Steps, IsStep); i >= 0 {
		_ = json.Unmarshal(p.Steps[i].Args, &c) // the step reports invalid arguments when it starts
	}
	return c
}

// peeringSeconds is about how long the stages take without any data.
const peeringSeconds = 20

// Extend inserts the step into a plan before the step with the given index, and gives the plan the cluster's figures.
func Extend(p plan.Plan, at int, c Consent, o pools.Outlook) (plan.Plan, error) {
	c.MoreCopies, c.Raises, c.KeepsPools, c.Bytes = o.MoreCopies, o.Raises, o.KeepsPools, o.Bytes
	args, err := json.Marshal(c)
	if err != nil {
		return p, fmt.Errorf("encode step: %w", err)
	}
	step := plan.Step{
		Kind: Kind, What: "balance the data over all OSDs", Executor: "coordinator", Redundancy: -1, Args: args,
		Sync: o.Bytes, Forecast: peeringSeconds + int64((o.Bytes+placement.CopyRate-1)/placement.CopyRate),
	}
	switch {
	case len(c.Drains) > 0:
		step.What = "move the data off the old OSD, which keeps running"
	case o.MoreCopies > 0:
		step.What = "add copies of the data, and " + step.What
	case o.Raises:
		step.What = "spread the copies over the machines, and " + step.What
	}
	p.Steps, p.Before, p.After = slices.Insert(slices.Clone(p.Steps), at, step), o.Usable, o.NewUsable
	p.Notes = slices.Concat(p.Notes, describe(o), []string{
		fmt.Sprintf("Ceph copies about %s; at %s/s and with its peering, that takes %s",
			o.Bytes, storage.Bytes(placement.CopyRate), plan.Duration(step.Forecast)),
		"the data survives the loss of " + plural.Count(max(0, o.MayFail), "disk") + " meanwhile",
	})
	return p.Seal(-1)
}

func describe(o pools.Outlook) (notes []string) {
	if o.NewCopies > o.Copies {
		notes = append(notes, fmt.Sprintf("the pools get more copies of the data: %d -> %d", o.Copies, o.NewCopies))
	}
	if o.NewCopies > o.Copies && o.NewCopies == 2 {
		notes = append(notes, "with two copies, writes continue on one while a disk is down")
	}
	if o.IsTooFull {
		notes = append(notes, "the pools get no more copies and no wider spread, because that would nearly fill the disks")
	}
	if o.SpreadsSingleCopy {
		notes = append(notes, "the only copy of the data is spread over the machines: the failure of any of them then loses data")
	}
	space := fmt.Sprintf("usable space: about %s -> %s", o.Usable, o.NewUsable)
	if o.FullestHost != "" {
		space += "; machine " + o.FullestHost + " is full first"
	}
	return append(notes, space)
}

// nearFullMargin is the share of a disk below Ceph's warning in which data cannot wait for the stages.
const nearFullMargin = 0.05

// IsUrgent reports whether an OSD is down or nearly full, or a pool has no place for a copy.
func IsUrgent(now placement.Cluster) bool {
	for id, osd := range now.OSDs.OSDs {
		d := now.Disks[crush.ItemID(id)]
		isFull := float64(d.Used) > (now.OSDs.Ratios.NearFull-nearFullMargin)*float64(d.Size)
		if now.WeightOf(crush.ItemID(id)) > 0 && (isFull || osd.IsDownAndIn()) {
			return true
		}
	}
	spares, err := now.HostSpares(now.HostName)
	lacksCopies := func(p osdmap.Pool) bool { return spares[p.ID].Copies < p.Size }
	return err != nil || slices.ContainsFunc(now.OSDs.Pools, lacksCopies)
}

// slack is added to the approved bytes, because small clusters change much during an approval.
const slack = storage.GiB

// Excess returns how a stage exceeds the approvals, or "". Disks that were approved meanwhile share their stages.
func Excess(s Stage, approved []Consent) string {
	var copies int
	var bytes storage.Bytes
	for _, c := range approved {
		copies, bytes = copies+c.MoreCopies, bytes+c.Bytes
	}
	choseSpace := func(c Consent) bool { return c.KeepsPools && len(c.Drains) == 0 }
	switch {
	case s.MoreCopies > copies, s.MoreCopies > 0 && slices.ContainsFunc(approved, choseSpace):
		return "it adds more copies than were approved"
	case s.Plan.Sync > 2*bytes+slack:
		return fmt.Sprintf("it moves %s, and about %s were approved", s.Plan.Sync, bytes)
	}
	return ""
}

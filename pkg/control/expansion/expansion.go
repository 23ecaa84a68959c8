// Package expansion is the last step of a plan that adds a disk: the pools get their copies and PGs, and the data is balanced.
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
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
	"github.com/holdfast-storage/holdfast/pkg/placement"
)

// Kind is the kind of the step. It needs cluster version 6.
const Kind plan.Kind = "pool-expand"

// Consent holds the step's arguments: the limits of what its approval covers.
type Consent struct {
	OSD string `json:"osd_uuid"`
	// MoreCopies is the number of copies that a pool may gain. KeepsPools means that the disk only adds space.
	MoreCopies int           `json:"more_copies"`
	KeepsPools bool          `json:"keeps_pools,omitempty"`
	Bytes      storage.Bytes `json:"bytes"` // the data that is expected to move
}

// Includes reports whether a plan ends with an expansion.
func Includes(p plan.Plan) bool { return len(p.Steps) > 0 && p.Steps[len(p.Steps)-1].Kind == Kind }

// peeringSeconds is about how long the stages take without any data.
const peeringSeconds = 30

// Extend appends the step to the plan that creates an OSD, and gives the plan the cluster's figures.
func Extend(p plan.Plan, osd string, o pools.Outlook) (plan.Plan, error) {
	args, err := json.Marshal(Consent{OSD: osd, MoreCopies: o.MoreCopies, KeepsPools: o.KeepsPools, Bytes: o.Bytes})
	if err != nil {
		return p, fmt.Errorf("encode step: %w", err)
	}
	step := plan.Step{
		Kind: Kind, What: "balance the data over all OSDs", Executor: "coordinator", Redundancy: -1, Args: args,
		Sync: o.Bytes, Forecast: peeringSeconds + int64((o.Bytes+placement.CopyRate-1)/placement.CopyRate),
	}
	if o.MoreCopies > 0 {
		step.What = "add copies of the data, and " + step.What
	}
	p.Steps, p.Before, p.After = append(slices.Clip(p.Steps), step), o.Usable, o.NewUsable
	p.Notes = slices.Concat(p.Notes, describe(o), []string{fmt.Sprintf("Ceph copies about %s; at %s/s, that takes %s",
		o.Bytes, storage.Bytes(placement.CopyRate), plan.Duration(step.Forecast))})
	return p.Seal(p.Redundancy)
}

func describe(o pools.Outlook) (notes []string) {
	if o.NewCopies > o.Copies {
		notes = append(notes, fmt.Sprintf("the pools get more copies of the data: %d -> %d (--keep-copies leaves them)", o.Copies, o.NewCopies))
	}
	if o.NewCopies > o.Copies && o.NewCopies == 2 {
		notes = append(notes, "with two copies, writes continue on one while a disk is down")
	}
	if o.IsTooFull {
		notes = append(notes, "the pools get no more copies, because those would nearly fill the disks")
	}
	space := fmt.Sprintf("usable space: about %s -> %s", o.Usable, o.NewUsable)
	if o.FullestHost != "" {
		space += "; machine " + o.FullestHost + " is full first"
	}
	return append(notes, space)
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
	switch {
	case s.MoreCopies > copies, s.MoreCopies > 0 && slices.ContainsFunc(approved, func(c Consent) bool { return c.KeepsPools }):
		return "it adds more copies than were approved"
	case s.Plan.Sync > 2*bytes+slack:
		return fmt.Sprintf("it moves %s, and about %s were approved", s.Plan.Sync, bytes)
	}
	return ""
}

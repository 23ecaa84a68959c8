package plancmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/layout"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// warnOfSMR warns of the plan's disks that are known SMR models and will be in a parity array. The warning is not added to the plan's
// notes, because the notes are hashed into the plan's ID.
func warnOfSMR(cmd *cobra.Command, p plan.Plan) {
	after, err := stack.Parse(p.State)
	if kind, _ := ledger.Subject(p); err != nil || kind != ledger.Stacks {
		return
	}
	disks, _ := runner.NewDisks(connect.DiskConfig(cmd)).List(cmd.Context()) // the plan can be shown without its disks
	for _, used := range p.Disks {
		d, err := disk.Named(disks, string(used.ID))
		hasParity := slices.ContainsFunc(after.Layout.Slices, func(s layout.Slice) bool {
			return (s.Level == layout.RAID5 || s.Level == layout.RAID6) && slices.Contains(s.Members, string(used.ID))
		})
		if err == nil && hasParity && disk.IsKnownSMR(d) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: disk %s (%s) uses shingled recording (SMR). In a parity array, a rebuild or reshape can "+
				"take days, and the disk can stall until the array drops it. Prefer a CMR disk.\n", d.ID, d.Model)
		}
	}
}

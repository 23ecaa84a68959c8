package plancmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	v1 "github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/fsm"
	"github.com/holdfast-storage/holdfast/pkg/control/expansion"
	"github.com/holdfast-storage/holdfast/pkg/control/pools"
)

func poolRaise() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "raise [NAME]", Short: "Increase the replica and PG counts of pools to match the available disks and hosts",
		Args: cobra.MaximumNArgs(1),
		Long: "With one disk, pools keep one copy of their data. With two disks they can have two copies, and with three disks, three copies. " +
			"With a second host no host has more than two of the three copies, and with a third host each copy is on its own host. " +
			"The command plans the change from the pools' current settings to those that the disks allow, and shows how much data Ceph will copy. " +
			"It never removes copies.\n\n" +
			"`holdfast osd prepare` and `holdfast join` do this themselves. While their plan runs, the command waits for it. If a plan for new " +
			"OSDs that adds copies is waiting for approval, the command is for that plan.\n\n" +
			"If OSDs were added and a data pool has fewer than 16 PG copies for each OSD, the plan also raises its number of PGs.\n\n" +
			"Without NAME, the plan is for all pools with automatic replication: those that `holdfast up` created. Automatic replication is " +
			"turned off when an administrator sets a pool's size, min_size or nosizechange flag, " +
			"or when a policy sets the number of failures that it must " +
			"survive. With NAME, the plan is for this pool, and turns on its automatic replication.",
		Example: "  holdfast pool raise --dry-run\n  holdfast pool raise\n  holdfast pool raise vms --yes",
		RunE: func(cmd *cobra.Command, args []string) error {
			return RaisePools(cmd, cmp.Or(args...), yes && !console.IsDryRun(cmd), nil)
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// RaisePools plans the change, and runs it if it is confirmed. The preview is nil unless the user has confirmed it at the prompt.
func RaisePools(cmd *cobra.Command, name string, yes bool, preview *plan.Plan) error {
	r := &v1.PlanPoolRequest{Name: name, Raise: true, DryRun: !yes}
	earlier, err := followRunning(cmd, yes, func(v planView) bool {
		return v.Subject == pools.SubjectCopies || v.Status.Expands
	})
	if err != nil {
		return err
	}
	var m *v1.Plan
	if name == "" {
		m, err = findRaisingOffer(cmd)
	}
	if m == nil && err == nil {
		m, err = PlanPool(cmd, r)
	}
	hasWaited := earlier != nil && earlier.Phase == plan.Completed
	if name == "" && (errors.Is(err, fault.Exists) || hasWaited && errors.Is(err, fault.Precondition)) {
		return console.Emit(cmd, cmp.Or(earlier, &planView{Phase: plan.Completed}), nil, func(w io.Writer) { fmt.Fprintln(w, err) })
	}
	if err != nil {
		return err
	}
	v, err := planViewOf(m)
	if err != nil {
		return err
	}
	if preview != nil && v.Plan != nil {
		err = ConfirmIfChanged(cmd, *preview, *v.Plan)
	} else {
		err = printCoordinatorPlan(cmd, m, false)
	}
	switch {
	case err != nil:
		return err
	case yes:
		return FollowPlan(cmd, m)
	case console.AgreesToPreview(cmd):
		return RaisePools(cmd, name, true, v.Plan)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "next: to apply the plan,", console.RepeatWithYes(cmd))
	return console.Unconfirmed(cmd)
}

// findRaisingOffer returns a proposal for new OSDs that gives pools more copies or a wider spread, or nil.
func findRaisingOffer(cmd *cobra.Command) (found *v1.Plan, err error) {
	err = connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		list, err := c.Plans(ctx, false)
		for _, m := range list {
			if v, _ := planViewOf(m); v.Phase != plan.Proposed || !v.Status.Expands || m.GetNode() != "" {
				continue
			}
			if m, err = c.Plan(ctx, m.GetId()); err != nil {
				return err
			}
			if v, _ := planViewOf(m); v.Plan != nil && expansion.ConsentOf(*v.Plan).Raises {
				found = m
			}
		}
		return err
	})
	return found, err
}

// followRunning waits for the running plans that do a command's work, and returns the last one, or nil if none runs. The status keeps
// proposing `pool raise` until such a plan has raised min_size. Without wait, a running plan is only mentioned.
func followRunning(cmd *cobra.Command, wait bool, doesWork func(planView) bool) (*planView, error) {
	var list []planView
	err := connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) (err error) {
		list, err = listPlans(ctx, c, false)
		return err
	})
	i := slices.IndexFunc(list, func(v planView) bool { return doesWork(v) && v.PausedBy == "" && v.Phase.Moves() })
	isPaused := func(v planView) bool { return v.Status.Expands && v.PausedBy != "" && v.PausedBy != fsm.Coordinator }
	if at := slices.IndexFunc(list, isPaused); at >= 0 && i < 0 {
		return nil, fault.New(fault.Busy, "plan %s does this work, and is paused: continue it with `%s plan resume %[1]s`",
			shell.Quote(list[at].ID), console.Self(cmd))
	}
	if err != nil || i < 0 {
		return nil, err
	}
	running := list[i]
	fmt.Fprintf(cmd.ErrOrStderr(), "note: plan %s is already running: %s\n", shell.Quote(running.ID), running.What)
	if !wait {
		return nil, nil
	}
	client, err := connect.Coordinators(cmd)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	show := planLinePrinter(cmd.ErrOrStderr(), "")
	err = watchPlan(cmd.Context(), client, running.ID, func(now planView) {
		running = now
		show(now)
	})
	if err != nil {
		return nil, err
	}
	next, err := followRunning(cmd, wait, doesWork)
	return cmp.Or(next, &running), err
}

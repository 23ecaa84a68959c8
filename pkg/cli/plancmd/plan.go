// Package plancmd has `holdfast plan`, `pool` and `policy`, and shows, confirms and follows plans for other commands.
package plancmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plan"
	"github.com/holdfast-storage/holdfast/pkg/base/plan/executor"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/ledger"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/runner"
	"github.com/holdfast-storage/holdfast/pkg/disk/raid/stack"
)

// PlanCommand returns `holdfast plan`.
func PlanCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "plan", Short: "Show, approve and run plans, and plan storage stacks",
		Long: "A plan lists the steps of a change and the disks that each step affects, by serial number or WWN. `new` and `grow` only create " +
			"a plan. `approve` and `run` show the plan, and run it only if you confirm: --token lists the serial numbers of the disks " +
			"whose content the plan may destroy; if the plan destroys nothing, --yes is enough. If the machine stops, the plan continues after " +
			"the restart.\n\n" +
			"If the agent is running (`holdfastd agent`), it stores the plans and runs the approved ones. Otherwise these commands work on the " +
			"plans in --data-dir, and `run` executes the plan itself.\n\n" +
			"If the cluster has coordinators, then `list`, `show`, `approve`, `pause`, `resume`, `cancel`, `abandon` and `watch` work on the " +
			"coordinators' plans. This applies if you have a certificate (see --certs), " +
			"and does not apply if this machine runs an agent that is not managed by " +
			"coordinators.",
	}
	addDiskFlags(cmd)
	connect.AddCoordinatorFlags(cmd)
	cmd.AddCommand(planNew(), planGrow(), planShow(), planRun(), planList(), planWatch(), planActivate(), planAdopt(), planPropose(),
		planApprove())
	for _, o := range planVerbs {
		cmd.AddCommand(planVerbCommand(o))
	}
	return cmd
}

// addDiskFlags adds the flags that control the search for disks.
func addDiskFlags(cmd *cobra.Command) {
	cmd.PersistentFlags().String("root", "/", "root directory of the machine; in a container, the directory where the host's root is mounted")
	cmd.PersistentFlags().StringArray("device", nil, "for tests: a loop or User-Mode Linux device to treat as a disk")
	cmd.PersistentFlags().Bool("images", false, "for tests: treat regular files in the dev directory of --root as disks")
	_ = cmd.PersistentFlags().MarkHidden("device")
	_ = cmd.PersistentFlags().MarkHidden("images")
}

// machineOf returns this machine, with the plans in the data directory.
func machineOf(cmd *cobra.Command) (*runner.Machine, error) {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return nil, err
	}
	said := map[string]bool{}
	warn := func(err error) {
		if !said[err.Error()] {
			fmt.Fprintf(cmd.ErrOrStderr(), "note: %v\n", err)
		}
		said[err.Error()] = true
	}
	return &runner.Machine{Ledger: ledger.Of(dir), Devices: runner.NewDisks(connect.DiskConfig(cmd)), Warn: warn}, nil
}

// findPlan reads a plan from a file, or looks it up by ID among the local plans and then, on a coordinated node, among the coordinators'
// plans.
func findPlan(cmd *cobra.Command, name string) (p plan.Plan, err error) {
	data, err := userfile.ReadText(name)
	if err == nil {
		p, err = plan.Parse(data)
		return p, err
	}
	if !errors.Is(err, os.ErrNotExist) {
		return p, fmt.Errorf("read plan: %w", err)
	}
	k, err := planManagerOf(cmd)
	if err != nil {
		return p, err
	}
	e, err := k.find(cmd.Context(), plan.ID(filepath.Base(name)))
	if errors.Is(err, fault.NotFound) && k.coordinated {
		return fetchCoordinatorPlan(cmd, name)
	}
	if errors.Is(err, fault.NotFound) {
		return p, fault.New(fault.NotFound, "%s is neither a file nor the ID of a plan on this machine: see `%s plan list`", name,
			console.Self(cmd))
	}
	return e.Plan, err
}

func planShow() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show FILE|ID", Short: "Show a plan, with the disks before and after it",
		Example:           "  holdfast plan show new.json",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: planIDs,
	}
	here := func(cmd *cobra.Command, args []string) error {
		p, err := findPlan(cmd, args[0])
		if err != nil {
			return err
		}
		return console.Emit(cmd, p, nil, func(out io.Writer) { printPlan(out, p) })
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := os.Stat(args[0]); err == nil {
			return here(cmd, args)
		}
		return remoteOrLocal(showByCoordinators, here)(cmd, args)
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// printPlan shows a plan and its resulting layout.
func printPlan(out io.Writer, p plan.Plan) {
	fmt.Fprint(out, p.Text())
	if kind, _ := ledger.Subject(p); kind != ledger.Stacks {
		return
	}
	if s, err := stack.Parse(p.State); err == nil {
		fmt.Fprintf(out, "\nafterwards:\n%s", s.Layout.Picture())
	}
}

// PlanRow is an entry in the list of plans.
type PlanRow struct {
	ID         plan.ID         `json:"id"`
	Subject    string          `json:"subject"`
	What       string          `json:"what"`
	Status     executor.Status `json:"status"`
	Pausing    bool            `json:"pausing,omitempty"`
	Cancelling bool            `json:"cancelling,omitempty"`
	Error      string          `json:"error,omitempty"`
}

func rowOf(e agentapi.Plan) PlanRow {
	return PlanRow{
		ID: e.Plan.ID, Subject: e.Plan.Subject, What: e.Plan.What, Status: e.Status, Pausing: e.Pausing, Cancelling: e.Cancelling, Error: e.Error,
	}
}

func planList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the plans, the oldest first", Args: cobra.NoArgs,
		RunE: remoteOrLocal(listByCoordinators, func(cmd *cobra.Command, _ []string) error {
			k, err := planManagerOf(cmd)
			if err != nil {
				return err
			}
			list, err := k.Plans(cmd.Context())
			if err != nil {
				return err
			}
			rows := []PlanRow{}
			table := &console.Table{Header: []string{"ID", "SUBJECT", "STATE", "STEP", "CAPACITY", "WHAT"}}
			for _, e := range list {
				row := rowOf(e)
				rows = append(rows, row)
				table.Rows = append(table.Rows, []string{
					string(row.ID), row.Subject, stateOf(e), fmt.Sprintf("%d/%d", row.Status.Step, row.Status.Steps), e.Plan.After.String(),
					strings.TrimSpace(row.What + " " + row.Error),
				})
			}
			return console.Emit(cmd, rows, table, nil)
		}),
	}
	cmd.Flags().Bool("all", false, "also list the finished plans that the coordinators store")
	console.AddOutputFlag(cmd)
	return cmd
}

// stateOf returns a plan's state in one word.
func stateOf(e agentapi.Plan) string {
	switch {
	case e.Plan.Steps == nil && e.Error != "":
		return "unreadable"
	case e.Pausing && e.Status.Phase == plan.Running:
		return "pausing"
	case e.Cancelling && e.Status.Phase == plan.Running:
		return "cancelling"
	default:
		return string(e.Status.Phase)
	}
}

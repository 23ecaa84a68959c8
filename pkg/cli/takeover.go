package cli

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/command"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/rookconvert"
	"github.com/holdfast-storage/holdfast/pkg/internal/kube/takeover"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/plural"
)

const takeoverNotice = "This feature is experimental, and this version only checks: it cannot take a cluster over yet. " +
	"Have a backup before any take-over."

func takeoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "takeover", Short: "Check whether Holdfast could take over a running Rook cluster (experimental)", Long: takeoverNotice,
	}
	check := &cobra.Command{
		Use: "check", Short: "List the obstacles to a take-over, and the daemons that it would restart", Args: cobra.NoArgs,
		RunE: runTakeoverCheck,
		Long: "The command changes nothing. It reads Rook's objects with kubectl, and Ceph's maps in a monitor's pod. The exit status is 1 if " +
			"there is an obstacle. With -o json or -o yaml, the report also has the resources that would describe the cluster. " + takeoverNotice,
		Example: "  kubectl holdfast takeover check\n  kubectl holdfast takeover check -n rook-ceph -o yaml",
	}
	check.Flags().StringP("namespace", "n", "", "namespace of Rook's CephCluster (default: the only one)")
	check.Flags().StringP("output", "o", "", "output format: json or yaml (default: text)")
	cmd.AddCommand(check)
	return cmd
}

func runTakeoverCheck(cmd *cobra.Command, _ []string) error {
	if format, _ := cmd.Flags().GetString("output"); format != "" && format != "json" && format != "yaml" {
		return fault.New(fault.Invalid, "output format %q is not json or yaml", format)
	}
	converter, err := rookconvert.New()
	if err != nil {
		return err
	}
	namespace, _ := cmd.Flags().GetString("namespace")
	fmt.Fprintln(cmd.ErrOrStderr(), "reading Rook's objects and Ceph's maps")
	cluster, err := takeover.Survey(cmd.Context(), kubectl.Client{Namespace: namespace, Runner: command.System{}})
	if err != nil {
		return err
	}
	report := takeover.Check(cluster, converter)
	if err := emit(cmd, report, nil, func(w io.Writer) { printTakeoverReport(w, report) }); err != nil {
		return err
	}
	if len(report.Obstacles) > 0 {
		return fault.New(fault.Precondition, "found %s to a take-over; nothing was changed", plural.Count(len(report.Obstacles), "obstacle"))
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "No obstacle was found, and nothing was changed. "+takeoverNotice)
	return nil
}

// printTakeoverReport prints the obstacles last, where they stay on the screen.
func printTakeoverReport(w io.Writer, r takeover.Report) {
	fmt.Fprintf(w, "Rook's cluster in the namespace %s, with the ID %s\n", r.Namespace, cmp.Or(r.FSID, "unknown"))
	if len(r.Restarts) > 0 {
		fmt.Fprintln(w, "\nThese daemons would restart, one at a time, and once more at the end:")
		table := &Table{Header: []string{"DAEMON", "NODE", "EFFECT"}}
		for _, restart := range r.Restarts {
			table.Rows = append(table.Rows, []string{restart.Daemon, cmp.Or(restart.Node, "-"), restart.Effect})
		}
		_ = table.print(w, "") // as for the other lines
	}
	list := func(heading string, lines []string) {
		if len(lines) > 0 {
			fmt.Fprintf(w, "\n%s:\n", heading)
		}
		for _, line := range lines {
			fmt.Fprintln(w, "-", line)
		}
	}
	list("Differences from Rook", r.Differences)
	list("After the take-over", r.Later)
	var obstacles []string
	for _, o := range r.Obstacles {
		obstacles = append(obstacles, fmt.Sprintf("%s: %s\n  remedy: %s", o.Subject, o.Problem, o.Remedy))
	}
	list("Obstacles", obstacles)
}

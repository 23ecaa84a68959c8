package kubecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/check"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/convert"
	"github.com/holdfast-storage/holdfast/pkg/kube/rook/steps"
)

const takeoverNotice = "This feature is experimental: have a backup."

// TakeoverCommand returns `holdfast takeover`.
func TakeoverCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "takeover", Short: "Take over a running Rook cluster in place (experimental)",
		Long: "Holdfast replaces Rook's daemons on the same disks and addresses, and copies no data. Run check, start, finish, volumes and " +
			"cleanup in that order. Each command continues where it was interrupted. " + takeoverNotice,
	}
	cmd.AddCommand(takeoverCheck(), takeoverStart(), takeoverBack(), takeoverFinish(), takeoverVolumes(), takeoverCleanup())
	for _, sub := range cmd.Commands() {
		sub.Long += " " + takeoverNotice
		sub.Flags().StringP("namespace", "n", "", "namespace of Rook's CephCluster (default: the only one)")
	}
	return cmd
}

func takeoverCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use: "check", Short: "List the obstacles to a take-over, and the daemons that it would restart", Args: cobra.NoArgs,
		Long: "The command changes nothing. It reads Rook's objects with kubectl, and Ceph's maps in a monitor's pod. The exit status is 1 if " +
			"there is an obstacle. With -o json or -o yaml, the report also has the resources that would describe the cluster.",
		Example: "  kubectl holdfast takeover check\n  kubectl holdfast takeover check -n rook-ceph -o yaml",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cmp.Or(checkTakeoverOutput(cmd), checkNoTakeover(cmd)); err != nil {
				return err
			}
			report, err := checkRook(cmd, true)
			if err == nil {
				printNextTakeoverStep(cmd, report)
			}
			return err
		},
	}
	addTakeoverOutputFlag(cmd)
	return cmd
}

func addTakeoverOutputFlag(cmd *cobra.Command) {
	cmd.Flags().StringP("output", "o", "", "output format: json or yaml (default: text)")
}

func checkTakeoverOutput(cmd *cobra.Command) error {
	if format, _ := cmd.Flags().GetString("output"); format != "" && format != "json" && format != "yaml" {
		return fault.New(fault.Invalid, "output format %q is not json or yaml", format)
	}
	return nil
}

func rookClient(cmd *cobra.Command) kubectl.Client {
	namespace, _ := cmd.Flags().GetString("namespace")
	return kubectl.Client{Namespace: namespace, Runner: command.System{}}
}

func checkNoTakeover(cmd *cobra.Command) error {
	t, err := steps.Find(cmd.Context(), rookClient(cmd))
	switch {
	case errors.Is(err, fault.NotFound):
		return nil
	case err != nil:
		return err
	}
	if t.CheckNotFinished() != nil {
		return fault.New(fault.Precondition, "the take-over in the namespace %s is final: `kubectl holdfast takeover finish` shows what is left",
			t.Namespace())
	}
	return fault.New(fault.Precondition, "the take-over in the namespace %s has started: continue it with `kubectl holdfast takeover %s`",
		t.Namespace(), shell.Quote(string(t.Request)))
}

// checkRook returns an error if there is an obstacle. It then prints the report in any case.
func checkRook(cmd *cobra.Command, printsReport bool) (report check.Report, err error) {
	converter, err := convert.New()
	if err != nil {
		return report, err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "reading Rook's objects and Ceph's maps")
	cluster, err := check.Survey(cmd.Context(), rookClient(cmd))
	if err != nil {
		return report, err
	}
	report = check.Check(cluster, converter)
	if printsReport || len(report.Obstacles) > 0 {
		err = console.Emit(cmd, report, nil, func(w io.Writer) { printTakeoverReport(w, report) })
	}
	if err == nil && len(report.Obstacles) > 0 {
		err = fault.New(fault.Precondition, "found %s to a take-over; nothing was changed", plural.Count(len(report.Obstacles), "obstacle"))
	}
	return report, err
}

func printNextTakeoverStep(cmd *cobra.Command, report check.Report) {
	fmt.Fprintf(cmd.ErrOrStderr(), "No obstacle was found, and nothing was changed. %s\nnext: kubectl holdfast takeover start -n %s "+
		"--token %s\n",
		takeoverNotice, shell.Quote(report.Namespace), shell.Quote(report.Token))
}

// printTakeoverReport prints the obstacles last, where they stay on the screen.
func printTakeoverReport(w io.Writer, r check.Report) {
	fmt.Fprintf(w, "Rook's cluster in the namespace %s, with the ID %s\n", r.Namespace, cmp.Or(r.FSID, "unknown"))
	if len(r.Restarts) > 0 {
		fmt.Fprintln(w, "\nThese daemons would restart, one at a time; the monitors and some others restart again at the end:")
		table := &console.Table{Header: []string{"DAEMON", "NODE", "EFFECT"}}
		for _, restart := range r.Restarts {
			table.Rows = append(table.Rows, []string{restart.Daemon, cmp.Or(restart.Node, "-"), restart.Effect})
		}
		_ = table.Print(w, "") // as for the other lines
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

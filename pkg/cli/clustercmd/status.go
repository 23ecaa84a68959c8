// Package clustercmd has the commands that watch and administer a running cluster: status, web page, notifications, coordinators and Ceph's
// own tools.
package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/machinecmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/members"
)

// StatusCommand returns `holdfast status`.
func StatusCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "status",
		Short:   "Show the cluster's health, and what to do about faults",
		Example: "  holdfast status\n  holdfast status --watch\n  kubectl holdfast status",
		Long: "The output answers four questions: is the data safe, do writes work, how many more failures can the cluster survive, and what " +
			"should you do now. If there are enough disks for more copies of the data, the output shows that. With `-o json`, " +
			"the field verdict.findings " +
			"has a key and arguments for each sentence, so that programs can evaluate them.\n\n" +
			"The exit status is 0 if the status could be read. With --exit-code, the exit status is the health: " +
			"0 for HEALTH_OK, 2 for HEALTH_WARN, 3 for HEALTH_ERR, and 4 if the cluster is down or its health is unknown.\n\n" +
			"On Kubernetes the command shows the operator's report in the CephCluster, so it needs no monitor. If the operator is not running, " +
			"the health is unknown, and the last report is marked as old.",
		Args: cobra.NoArgs,
		RunE: runStatus,
	}
	console.AddOutputFlag(cmd)
	cmd.Flags().BoolP("watch", "w", false, "repeat the output every two seconds until you interrupt it")
	cmd.Flags().Bool("exit-code", false, "report the cluster's health in the exit status")
	return console.WithKubernetes(cmd, runKubernetesStatus)
}

func runStatus(cmd *cobra.Command, _ []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	format, _ := cmd.Flags().GetString("output")
	return repeatStatus(cmd, func() (health.Level, error) {
		status, err := connect.CurrentStatus(cmd.Context(), dir)
		if err != nil {
			return "", err
		}
		addAgentChecks(cmd.Context(), dir, status)
		return status.Health, console.Emit(cmd, status, nil, func(w io.Writer) {
			printStatus(w, status, format == "wide")
			plancmd.PrintProposals(cmd.Context(), w, status)
		})
	})
}

// repeatStatus implements --watch and --exit-code. The show function prints the status once and returns the health.
func repeatStatus(cmd *cobra.Command, show func() (health.Level, error)) error {
	watch, _ := cmd.Flags().GetBool("watch")
	format, _ := cmd.Flags().GetString("output")
	ticker := time.NewTicker(connect.StatusWatchInterval)
	defer ticker.Stop()
	for {
		level, err := show()
		switch {
		case watch && cmd.Context().Err() != nil:
			return nil
		case err != nil:
			return err
		case !watch:
			return exitByHealth(cmd, level)
		}
		select {
		case <-cmd.Context().Done():
			return nil
		case <-ticker.C:
			if format == "" || format == "wide" {
				fmt.Fprintln(cmd.OutOrStdout())
			}
		}
	}
}

func exitByHealth(cmd *cobra.Command, level health.Level) error {
	if wanted, _ := cmd.Flags().GetBool("exit-code"); !wanted || level == health.OK {
		return nil
	}
	code := map[health.Level]int{health.Warn: 2, health.Err: 3}[level]
	if code == 0 {
		code = 4
	}
	return &console.ExitCode{Code: code, Err: fmt.Errorf("the cluster is %s", level)}
}

// addAgentChecks adds the health checks for disks, stacks and plans of the agents that are running.
func addAgentChecks(ctx context.Context, dir string, status *statusapi.Status) {
	reported := slices.ContainsFunc(status.Checks, func(c health.Check) bool {
		return c.Code == string(codes.DaemonDown) && c.Machine == ""
	})
	for _, c := range members.AgentChecks(ctx, dir) {
		if !reported || c.Code != string(codes.DaemonDown) {
			status.AddCheck(c)
		}
	}
	if status.Machines != nil {
		for _, m := range status.Machines.List {
			for _, c := range m.AgentChecks {
				status.AddCheck(c)
			}
		}
	}
}

// printStatus prints the verdict first, then the problems, then the details.
func printStatus(w io.Writer, s *statusapi.Status, wide bool) {
	fmt.Fprintf(w, "%s  (%s)  %s\n", s.Health, s.State, s.DataDir)
	printVerdict(w, s.Verdict, s.Checks)
	if s.State == statusapi.StateDown || s.State == statusapi.StateUnsupervised {
		return
	}
	if s.Machines != nil {
		machinecmd.PrintMachines(w, s.DataDir, s.Machines)
	}
	if s.Client != "" {
		printClient(w, s)
	} else {
		printResources(w, s, wide)
	}
	printDaemons(w, s, wide)
}

func printVerdict(w io.Writer, v health.Summary, checks []health.Check) {
	fmt.Fprintf(w, "  data:    %s\n  writes:  %s\n  spare:   %s\n", v.Data, v.Writes, v.Spare)
	for _, j := range v.Jobs {
		fmt.Fprintf(w, "  job:     %s\n", j.Text)
	}
	if v.Next != "" {
		fmt.Fprintf(w, "  do now:  %s\n", v.Next)
	}
	for _, c := range checks {
		if c.Severity == health.Info {
			fmt.Fprintf(w, "\nnote: %s (%s)\n", c.Message, c.Code)
			continue
		}
		fmt.Fprintf(w, "\n%s  %s\n", c.Severity, c.Code)
		if c.Ceph != "" && c.Code == string(codes.CephOther) {
			fmt.Fprintf(w, "  status: %s: %s\n", c.Ceph, c.Message)
		} else {
			fmt.Fprintf(w, "  status: %s\n", c.Message)
		}
		if c.Action != "" && !strings.HasSuffix(c.Action, " explain "+c.Code) { // the next line has that
			fmt.Fprintf(w, "  action: %s\n", c.Action)
		}
		fmt.Fprintf(w, "  see:    holdfast explain %s\n", shell.Quote(c.Code))
	}
}

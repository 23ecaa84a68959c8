package diskcmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/agent/agentapi"
)

// AgentCommand returns `holdfast agent`.
func AgentCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "agent", Short: "Show the state of this machine's agent"}
	status := &cobra.Command{
		Use: "status", Short: "Show the agent's disks, running plan and detected faults", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := connect.DataDir(cmd)
			if err != nil {
				return err
			}
			s, err := agentapi.NewClient(dir).Status(cmd.Context())
			if errors.Is(err, fault.Unavailable) {
				return fmt.Errorf("%w; start an agent with `holdfastd agent --data-dir %s`", err, shell.Quote(dir))
			}
			if err != nil {
				return err
			}
			return console.Emit(cmd, s, nil, func(out io.Writer) { printAgent(out, s, time.Now()) })
		},
	}
	console.AddOutputFlag(status)
	cmd.AddCommand(status)
	return cmd
}

// printAgent prints the agent's status.
func printAgent(out io.Writer, s agentapi.Status, now time.Time) {
	fmt.Fprintf(out, "agent %s on %s\n", s.Version, s.Node)
	if s.Generation == 0 {
		fmt.Fprintln(out, "disks:   the first scan is running")
	} else {
		fmt.Fprintf(out, "disks:   %d, %d free (scanned %s ago, generation %d)\n",
			s.Disks, s.Free, now.Sub(s.Scanned).Round(time.Second), s.Generation)
	}
	switch {
	case s.Running != "":
		fmt.Fprintf(out, "plan:    %s is running\n", s.Running)
	case s.Waiting != "":
		fmt.Fprintf(out, "plan:    none is running: %s\n", s.Waiting)
	default:
		fmt.Fprintln(out, "plan:    none is running")
	}
	switch {
	case s.Coordinated && s.Term > 0:
		fmt.Fprintf(out, "control: managed by the coordinators (latest leader term: %d)\n", s.Term)
	case s.Coordinated:
		fmt.Fprintln(out, "control: managed by the coordinators")
	}
	if s.MetricsURL != "" {
		fmt.Fprintf(out, "metrics: %s\n", s.MetricsURL)
	}
	for _, p := range s.Proposed {
		fmt.Fprintf(out, "proposed: %s of %s: %s\n", p.ID, p.Subject, p.What)
	}
	if len(s.Proposed) > 0 {
		fmt.Fprintln(out, "  next: review it with `holdfast plan show ID`, then run `holdfast plan approve ID` or `holdfast plan cancel ID`")
	}
	for _, c := range s.Checks {
		fmt.Fprintf(out, "\n%s (%s): %s\n", c.Code, c.Severity, c.Message)
		if c.Action != "" {
			fmt.Fprintf(out, "  do:  %s\n", c.Action)
		}
		fmt.Fprintf(out, "  see: holdfast explain %s\n", shell.Quote(c.Code))
	}
}

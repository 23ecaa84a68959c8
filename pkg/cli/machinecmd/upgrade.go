package machinecmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// UpgradeCommand returns `holdfast upgrade`.
func UpgradeCommand() *cobra.Command {
	var request machineapi.UpgradeRequest
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Restart the daemons of all machines with the installed Ceph, one after another",
		Long: "First install the same version of Ceph on every machine. The command then restarts the monitors, the managers, the OSDs of one " +
			"machine at a time, the metadata servers and the gateways. Before each restart, it waits until all copies of the data are complete. " +
			"Then it finalizes the upgrade, which cannot be undone. If the new version has a new type of keys, the managers, OSDs and " +
			"metadata servers restart again, with new keys. " +
			"If the command is interrupted, repeat it.\n\nBefore the first `holdfast invite`, use `holdfast down` and `holdfast up` instead.",
		Example: "  holdfast upgrade --dry-run\n  holdfast upgrade",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var step machineapi.UpgradeStep
			waited := ""
			err := wait.Until(cmd.Context(), followMachinesInterval, func() (done bool, err error) {
				if step, err = connect.CallSupervisor(cmd, machineapi.Upgrade, request); err != nil {
					return false, err
				}
				waited = printRestarts(cmd, step.Restarted, step.Waits, waited)
				return step.Done || request.DryRun && step.Waits == "", nil
			})
			if err != nil {
				return err
			}
			return console.Emit(cmd, step, nil, func(w io.Writer) { printUpgrade(w, step) })
		},
	}
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, "only list the steps")
	cmd.Flags().BoolVar(&request.Pause, "allow-pause", false, allowPauseUsage)
	console.AddOutputFlag(cmd)
	return cmd
}

const allowPauseUsage = "also restart daemons that the cluster cannot spare, as with two machines or one copy; volumes wait meanwhile"

// printRestarts prints the progress of one step, unless it waits for the same as the last one. It returns waits.
func printRestarts(cmd *cobra.Command, restarted []string, waits, last string) string {
	if len(restarted) > 0 {
		fmt.Fprintln(cmd.ErrOrStderr(), "  restarted", strings.Join(restarted, ", "))
	} else if waits != "" && waits != last {
		fmt.Fprintln(cmd.ErrOrStderr(), "  waiting:", waits)
	}
	return waits
}

func printUpgrade(w io.Writer, step machineapi.UpgradeStep) {
	for _, name := range step.Pending {
		fmt.Fprintln(w, "~ restart", name)
	}
	for _, name := range step.RestoresRanks {
		fmt.Fprintf(w, "~ give file system %s its active metadata servers back\n", name)
	}
	if step.Finalizes {
		fmt.Fprintf(w, "~ finalize the upgrade to Ceph %s, which cannot be undone\n", step.Ceph)
	}
	for _, name := range step.NewKeys {
		fmt.Fprintln(w, "~ restart", name, "with a new key")
	}
	for _, name := range step.Skipped {
		fmt.Fprintf(w, "! %s is down: if it returns after the upgrade, repeat the command\n", name)
	}
	if step.Obstacle != "" {
		fmt.Fprintln(w, "! the upgrade would wait:", step.Obstacle)
	}
	if step.Pause != "" {
		fmt.Fprintln(w, "! volumes would pause, which needs --allow-pause:", step.Pause)
	}
	if step.Done {
		fmt.Fprintf(w, "all daemons run the installed Ceph %s\n", step.Ceph)
	}
}

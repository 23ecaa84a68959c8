package machinecmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

func keysCleanCommand() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "clean",
		Short: "Delete the earlier keys and monitors that a rescue has kept",
		Long: "Run this command when you have checked your data. It deletes the directories before-rescue-N in --data-dir, but only if " +
			"every encrypted volume, snapshot and OSD opens without them. The cluster must be up.",
		Example: "  holdfast keys clean --dry-run\n  holdfast keys clean --yes",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cleanRescue(cmd, yes && !console.IsDryRun(cmd)) },
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func cleanRescue(cmd *cobra.Command, isConfirmed bool) error {
	dirs, err := connect.CallSupervisor(cmd, machineapi.DeleteRescueCopies, machineapi.RescueCopiesRequest{DryRun: !isConfirmed})
	if err != nil {
		return err
	}
	if isConfirmed || len(dirs) == 0 {
		return console.Emit(cmd, map[string][]string{"deleted": append([]string{}, dirs...)}, nil, func(w io.Writer) {
			for _, dir := range dirs {
				fmt.Fprintln(w, "deleted", dir)
			}
			fmt.Fprintln(w, "no keys from before a rescue are left")
		})
	}
	var changes []string
	for _, dir := range dirs {
		changes = append(changes, "- "+dir+", which no encrypted volume or OSD needs")
	}
	if console.IsDryRun(cmd) {
		return console.EmitDryRun(cmd, "", changes...)
	}
	for _, change := range changes {
		fmt.Fprintln(cmd.ErrOrStderr(), change)
	}
	if console.AgreesToPreview(cmd) {
		return cleanRescue(cmd, true)
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "nothing was done:", console.RepeatWithYes(cmd))
	return console.Unconfirmed(cmd)
}

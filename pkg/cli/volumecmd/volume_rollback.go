package volumecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

func volumeRollback() *cobra.Command {
	var consent console.DestroyConsent
	var to string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rollback NAME --to SNAPSHOT", Short: "Return a volume to the content of one of its snapshots",
		Long: "The volume must not be mounted on any machine. It keeps its name, its size, its snapshots and its schedule, and gets a new ID. " +
			"The command first takes a snapshot of the present state, so another rollback undoes it. A share of the volume pauses, and " +
			"keeps its settings.\n\n" +
			"An rbd volume is ready at once. The files of a cephfs volume are copied, which needs time and space. If the command is " +
			"interrupted, the volume is either unchanged or rolled back; repeat the command to continue.",
		Example: "  holdfast volume rollback data --to before-upgrade --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if to == "" {
				return fault.New(fault.Invalid, "name the snapshot with --to: `%s volume snapshot list %s` shows them", console.Self(cmd),
					shell.Quote(args[0]))
			}
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				s, err := volumeOperations(cmd, c).CheckRollback(ctx, v, to)
				if err != nil {
					return err
				}
				console.PrintWarningLines(cmd, volumeOperations(cmd, c).RollbackWarnings(ctx, v))
				it := console.DestroyTarget{
					What:       fmt.Sprintf("the changes to volume %q since %s (a new snapshot keeps them)", v.Name, console.LocalTime(s.Created)),
					PromptText: v.Name, Token: console.TokenOf([]string{v.ID, s.ID}),
				}
				if dryRun {
					defer it.PrintNextStep(cmd)
					return console.EmitDryRun(cmd, it.Token, fmt.Sprintf("~ volume %s returns to snapshot %s", v.Name, s.Name))
				}
				if err := consent.Confirm(cmd, it); err != nil {
					return err
				}
				return rollBack(cmd, c, v, s)
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "name or ID of the `SNAPSHOT`")
	_ = cmd.RegisterFlagCompletionFunc("to", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return completeSnapshots(cmd, nil, typed)
	})
	cmd.Flags().StringVar(&consent.Token, "token", "", console.TokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would change, and print the confirmation token")
	console.AddOutputFlag(cmd)
	return cmd
}

func rollBack(cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, s volumeops.Snapshot) error {
	result, warnings, err := volumeOperations(cmd, c).RollBack(cmd.Context(), v, s, progressLines(cmd))
	console.PrintWarningLines(cmd, warnings)
	if err != nil {
		return err
	}
	return console.Emit(cmd, result, nil, func(w io.Writer) {
		fmt.Fprintf(w, "volume %s has the content of snapshot %s\nits previous content is in snapshot %s, which never expires\n",
			v.Name, s.Name, result.Saved)
	})
}

package sharecmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func shareGrant() *cobra.Command {
	var request shareapi.RightsRequest
	cmd := &cobra.Command{
		Use: "grant NAME", Short: "Let more users or groups use an SMB share; all others keep their rights",
		Example: "  holdfast share grant photos --write joe\n  holdfast share grant photos --read @guests",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(completeShares),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name = args[0]
			granted := &share.SMBAccess{Write: request.Write, Read: request.Read}
			if len(granted.Users()) == 0 {
				return fault.New(fault.Invalid, "name the users or groups with --write or --read")
			}
			change := "+ share " + args[0] + ": " + shareapi.Endpoint{SMB: granted}.Access()
			return warnAndChangeShares(cmd, shareapi.ChangeRights, &request, &request.DryRun, change)
		},
	}
	cmd.Flags().StringSliceVar(&request.Write, "write", nil, "the `USERS` and @groups who may read and write; can be repeated")
	cmd.Flags().StringSliceVar(&request.Read, "read", nil, "the `USERS` and @groups who may only read; can be repeated")
	addShareWarningFlags(cmd)
	return cmd
}

func shareRevoke() *cobra.Command {
	cmd := &cobra.Command{
		Use: "revoke NAME USER...", Short: "Take an SMB share away from users or groups, and disconnect them",
		Example: "  holdfast share revoke photos joe @guests",
		Args:    cobra.MinimumNArgs(2), ValidArgsFunction: console.CompleteFirst(completeShares),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := shareapi.RightsRequest{Name: args[0], Revoke: splitNames(args[1:])}
			change := "- share " + args[0] + ": " + strings.Join(request.Revoke, ",")
			return warnAndChangeShares(cmd, shareapi.ChangeRights, &request, &request.DryRun, change)
		},
	}
	addShareWarningFlags(cmd)
	return cmd
}

func sharePrepare() *cobra.Command {
	var request shareapi.PrepareRequest
	var yes bool
	cmd := &cobra.Command{
		Use: "prepare NAME", Short: "Let the SMB writers of a share change all its files, whoever has created them",
		Long: "From then on, " + shareapi.PrepareEffect + ".\n\nOn a volume that was empty when you shared it, the writers can " +
			"change all files except private ones without this command. With --stop, Holdfast changes no more permissions; " +
			"the existing ACLs remain, and new files still inherit them.",
		Example: "  holdfast share prepare photos\n  holdfast share prepare photos --stop",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(completeShares),
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name = args[0]
			if request.Stop {
				return changeShares(cmd, shareapi.Prepare, request, "~ share "+args[0]+" changes no permissions")
			}
			trial := request
			trial.DryRun = true
			if _, err := connect.CallSupervisor(cmd, shareapi.Prepare, trial); err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "In share %s, %s.\n", args[0], shareapi.PrepareEffect)
			if !request.DryRun && !yes && !console.AgreesToPreview(cmd) {
				return fault.New(fault.Precondition, "nothing was changed: %s", console.RepeatWithYes(cmd))
			}
			return prepareShare(cmd, request)
		},
	}
	cmd.Flags().BoolVar(&request.Stop, "stop", false, "leave the permissions of the files to you")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, shareDryRunUsage)
	return cmd
}

func prepareShare(cmd *cobra.Command, request shareapi.PrepareRequest) error {
	return changeShares(cmd, shareapi.Prepare, request, "~ share "+request.Name+" prepares its files in the background")
}

// offerPreparation asks about a share whose volume has files, or else prints the commands.
func offerPreparation(cmd *cobra.Command, e shareapi.Endpoint) error {
	if !console.IsInteractive(cmd) {
		printPreparationHint(cmd, e)
		return nil
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "The volume has files that the SMB users may be unable to change. If you prepare them, %s.\n",
		shareapi.PrepareEffect)
	if console.AskYes(cmd, "Prepare the files?") {
		return prepareShare(cmd, shareapi.PrepareRequest{Name: e.Name})
	}
	printPreparationHint(cmd, e)
	return nil
}

func printPreparationHint(cmd *cobra.Command, e shareapi.Endpoint) {
	fmt.Fprintf(cmd.ErrOrStderr(), "note: the users of share %s may be unable to change some of its files: `%s share prepare %s` allows it; "+
		"with --stop, it ends this note\n", e.Name, console.Self(cmd), shell.Quote(e.Name))
}

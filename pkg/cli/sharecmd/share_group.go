package sharecmd

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func shareGroupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "group", Short: "Manage groups of SMB users",
		Long: "Write @NAME to give a group the right to a share, as in `holdfast share grant photos --write @family`.",
	}
	cmd.AddCommand(shareGroupAdd(), shareGroupList(), shareGroupRemove())
	return cmd
}

func groupRequest(args []string) shareapi.GroupRequest {
	return shareapi.GroupRequest{Name: strings.TrimPrefix(args[0], share.GroupMark), Users: splitNames(args[1:])}
}

// splitNames also accepts the commas of --write.
func splitNames(args []string) (names []string) {
	for _, arg := range args {
		names = append(names, strings.Split(arg, ",")...)
	}
	return names
}

func shareGroupAdd() *cobra.Command {
	cmd := &cobra.Command{
		Use: "add NAME [USER...]", Aliases: []string{"create"}, Short: "Create a group, or add users to it",
		Example: "  holdfast share group add family ann joe",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			request := groupRequest(args)
			return warnAndChangeShares(cmd, shareapi.ChangeGroup, &request, &request.DryRun, "+ "+describeGroupRequest(request))
		},
	}
	addShareWarningFlags(cmd)
	return cmd
}

func describeGroupRequest(r shareapi.GroupRequest) string {
	if len(r.Users) == 0 {
		return "group " + r.Name
	}
	return strings.Join(r.Users, ", ") + " in group " + r.Name
}

func shareGroupRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME [USER...]", Short: "Remove users from a group, or the whole group",
		Long:    "Users who lose a right are disconnected from that share. The users themselves and their files remain.",
		Example: "  holdfast share group remove family joe\n  holdfast share group remove family",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			request := groupRequest(args)
			request.Remove = true
			return warnAndChangeShares(cmd, shareapi.ChangeGroup, &request, &request.DryRun, "- "+describeGroupRequest(request))
		},
	}
	addShareWarningFlags(cmd)
	return cmd
}

func shareGroupList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the groups, their members and their shares", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			groups, err := connect.CallSupervisor(cmd, shareapi.ListGroups, jsonrpc.None{})
			if err != nil {
				return err
			}
			t := &console.Table{Header: []string{"NAME", "MEMBERS", "WRITE", "READ"}}
			for _, g := range groups {
				t.Rows = append(t.Rows, []string{g.Name, console.JoinOrDash(g.Members), console.JoinOrDash(g.Write), console.JoinOrDash(g.Read)})
			}
			return console.Emit(cmd, groups, t, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

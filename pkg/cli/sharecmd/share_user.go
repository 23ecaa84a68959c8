package sharecmd

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

func shareUserCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "user", Short: "Manage the users of SMB shares; they need no system accounts"}
	add := sharePasswordCommand(true, "+ user ", &cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Add a user", Example: "  holdfast share user add ann",
	})
	password := sharePasswordCommand(false, "~ the password of user ", &cobra.Command{
		Use: "password NAME", Aliases: []string{"passwd"}, Short: "Change a user's password, and disconnect the user",
		Example: "  holdfast share user password ann",
	})
	cmd.AddCommand(add, password, shareUserList(), shareUserRemove())
	return cmd
}

func sharePasswordCommand(isNew bool, change string, cmd *cobra.Command) *cobra.Command {
	request := shareapi.PasswordRequest{IsNew: isNew}
	cmd.Long = console.InputHelp
	cmd.Args, cmd.ValidArgsFunction = cobra.ExactArgs(1), cobra.NoFileCompletions
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		request.Name = args[0]
		if err := warnOfShareChange(cmd, shareapi.SetPassword, &request, &request.DryRun); err != nil { // before the user types a password
			return err
		}
		if !request.DryRun {
			hash, err := readSharePassword(cmd)
			if err != nil {
				return err
			}
			request.Hash = hash.Reveal()
		}
		return changeShares(cmd, shareapi.SetPassword, request, change+request.Name)
	}
	if isNew {
		cmd.Flags().Bool("dry-run", false, shareDryRunUsage)
	} else {
		addShareWarningFlags(cmd)
	}
	return cmd
}

// readSharePassword returns the password's hash.
func readSharePassword(cmd *cobra.Command) (hash storage.Secret, _ error) {
	err := console.ReadNewPassword(cmd, func(password storage.Secret) (err error) {
		hash, err = share.HashPassword(password)
		return err
	})
	return hash, err
}

func shareUserList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the users and their shares", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			users, err := connect.CallSupervisor(cmd, shareapi.ListUsers, jsonrpc.None{})
			if err != nil {
				return err
			}
			t := &console.Table{Header: []string{"NAME", "UID", "WRITE", "READ"}}
			for _, u := range users {
				t.Rows = append(t.Rows, []string{u.Name, strconv.Itoa(u.UID), console.JoinOrDash(u.Write), console.JoinOrDash(u.Read)})
				if !u.HasPassword {
					fmt.Fprintf(cmd.ErrOrStderr(), "! %s has no password: run `%s share user password %s`\n", u.Name, console.Self(cmd),
						shell.Quote(u.Name))
				}
			}
			return console.Emit(cmd, users, t, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func shareUserRemove() *cobra.Command {
	var request shareapi.UserRequest
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Disconnect and remove a user; the user's files remain",
		Example: "  holdfast share user remove ann",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Name = args[0]
			return warnAndChangeShares(cmd, shareapi.RemoveUser, &request, &request.DryRun, "- user "+request.Name)
		},
	}
	addShareWarningFlags(cmd)
	return cmd
}

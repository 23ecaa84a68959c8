package clustercmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/web/accounts"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func uiAccountCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "account", Short: "Manage the accounts that log in to the web page with a password",
		Long: "All machines of a cluster have the same accounts. An administrator can also manage them on the web page. " +
			"On Kubernetes, the page has only login links.",
	}
	cmd.AddCommand(uiAccountAdd(), uiAccountPassword(), uiAccountList(), uiAccountRemove())
	return cmd
}

func changeAccount(cmd *cobra.Command, a model.Action) ([]model.Account, error) {
	return callUI[[]model.Account](cmd, model.PathAccounts, a)
}

// checkAccount is for a dry run, and for the time before a user types a password.
func checkAccount(cmd *cobra.Command, name string, wanted bool) error {
	if err := accounts.CheckName(name); err != nil {
		return err
	}
	all, err := changeAccount(cmd, model.Action{})
	switch exists := slices.ContainsFunc(all, func(a model.Account) bool { return a.Name == name }); {
	case err != nil:
		return err
	case exists && !wanted:
		return fault.New(fault.Exists, "account %s already exists: `%s ui account password %s` sets its password", name, console.Self(cmd),
			shell.Quote(name))
	case !exists && wanted:
		return fault.New(fault.NotFound, "there is no account %s: `%s ui account list` shows all", name, console.Self(cmd))
	}
	return nil
}

// sendPassword asks for the password of an action, and performs it.
func sendPassword(cmd *cobra.Command, a model.Action) error {
	err := console.ReadNewPassword(cmd, func(password storage.Secret) error {
		a.Password = model.Secret(password.Reveal())
		return accounts.CheckPassword(a.Name, a.Password)
	})
	if err == nil {
		_, err = changeAccount(cmd, a)
	}
	return err
}

func uiAccountAdd() *cobra.Command {
	var role string
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Add an account, and start the web page", Long: console.InputHelp,
		Example: "  holdfast ui account add ann\n  holdfast ui account add hall --role viewer",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			a := model.Action{Verb: model.AddAccount, Name: args[0], Role: model.Role(role)}
			if err := accounts.CheckRole(a.Role); err != nil {
				return err
			}
			if err := checkAccount(cmd, a.Name, false); err != nil {
				return err
			}
			if console.IsDryRun(cmd) {
				fmt.Fprintf(cmd.OutOrStdout(), "+ account %s (%s)\n", a.Name, a.Role)
				return nil
			}
			if err := sendPassword(cmd, a); err != nil {
				return err
			}
			address, err := changeUI(cmd, model.SettingsChange{})
			if err != nil {
				return fmt.Errorf("account %s was added, but the web page does not start: %w", a.Name, err)
			}
			fmt.Fprintf(cmd.OutOrStdout(), "account %s (%s) can log in at %s\n", a.Name, a.Role, address.URL)
			printAccessHints(cmd.ErrOrStderr(), address)
			return nil
		},
	}
	cmd.Flags().StringVar(&role, "role", string(model.Admin), "admin, or viewer for an account that cannot change anything")
	console.AddDryRunFlag(cmd)
	return cmd
}

func uiAccountPassword() *cobra.Command {
	var reset bool
	cmd := &cobra.Command{
		Use: "password NAME", Aliases: []string{"passwd"}, Short: "Set an account's password, and end its logins", Long: console.InputHelp,
		Example: "  holdfast ui account password ann --reset-totp", Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			err := checkAccount(cmd, args[0], true)
			if err == nil && !console.IsDryRun(cmd) {
				err = sendPassword(cmd, model.Action{Verb: model.SetAccountPassword, Name: args[0]})
			}
			if err == nil && !console.IsDryRun(cmd) && reset {
				_, err = changeAccount(cmd, model.Action{Verb: model.ResetAccountTOTP, Name: args[0]})
			}
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "~ the password of account %s\n", args[0])
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&reset, "reset-totp", false, "also turn off the account's second factor, for example after a lost phone")
	console.AddDryRunFlag(cmd)
	return cmd
}

func uiAccountList() *cobra.Command {
	type row struct {
		Name          string     `json:"name"`
		Role          model.Role `json:"role"`
		TOTP          bool       `json:"totp"`
		RecoveryCodes int        `json:"recovery_codes"`
		Changed       time.Time  `json:"changed"`
	}
	cmd := &cobra.Command{
		Use: "list", Short: "List the accounts", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			all, err := changeAccount(cmd, model.Action{})
			if err != nil {
				return err
			}
			rows, table := []row{}, &console.Table{Header: []string{"NAME", "ROLE", "SECOND FACTOR", "CHANGED"}}
			for _, a := range all {
				factor := "-"
				if a.TOTP {
					factor = "TOTP, " + plural.Count(a.RecoveryCodes, "recovery code")
				}
				rows = append(rows, row{a.Name, a.Role, a.TOTP, a.RecoveryCodes, a.Changed})
				table.Rows = append(table.Rows, []string{a.Name, string(a.Role), factor, a.Changed.Format(time.DateOnly)})
			}
			return console.Emit(cmd, rows, table, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func uiAccountRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Delete an account, and end its logins",
		Example: "  holdfast ui account remove ann", Args: cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if console.IsDryRun(cmd) {
				err = checkAccount(cmd, args[0], true)
			} else {
				_, err = changeAccount(cmd, model.Action{Verb: model.RemoveAccount, Name: args[0]})
			}
			if err == nil {
				fmt.Fprintf(cmd.OutOrStdout(), "- account %s\n", args[0])
			}
			return err
		},
	}
	console.AddDryRunFlag(cmd)
	return cmd
}

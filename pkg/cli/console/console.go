// Package console has the output formats, prompts, confirmations and flags that all commands share. It knows no service.
package console

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
)

// FirstArg returns "" if there are no arguments.
func FirstArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// WithSudo adds a hint about sudo to a permission error of an unprivileged user.
func WithSudo(err error) error { return withSudo(err, os.Geteuid()) }

func withSudo(err error, user int) error {
	if user <= 0 || !errors.Is(err, os.ErrPermission) { // Windows has no user IDs, and reports -1
		return err
	}
	return fmt.Errorf("this command requires root: run it with sudo (%w)", err)
}

// ExitCode is an error with its own exit status. Other errors exit with 1.
type ExitCode struct {
	Code int
	Err  error
}

func (e *ExitCode) Error() string { return e.Err.Error() }

func (e *ExitCode) Unwrap() error { return e.Err }

// CodeOf returns the exit status for err.
func CodeOf(err error) int {
	var exit *ExitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	default:
		return 1
	}
}

// The default data directory, and the environment variable that overrides it.
const (
	DefaultDataDir  = "/var/lib/holdfast"
	DataDirVariable = "HOLDFAST_DATA_DIR"
)

// Self returns the start of a command line that runs this program on the same cluster. It is used in hints.
func Self(cmd *cobra.Command) string {
	if dir, _ := cmd.Flags().GetString("data-dir"); dir != DefaultDataDir {
		return "holdfast --data-dir " + shell.Quote(dir)
	}
	return "holdfast"
}

// CompleteFirst completes only the first argument, and disables file completion for the other arguments.
func CompleteFirst(complete cobra.CompletionFunc) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return complete(cmd, args, typed)
	}
}

// LinuxOnly returns the replacement for a command that needs Linux. It accepts all subcommands and flags, so that the user gets the reason
// instead of a syntax error.
func LinuxOnly(name string, aliases ...string) *cobra.Command {
	return &cobra.Command{
		Use: name, Aliases: aliases, Short: "Needs Linux", DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fault.New(fault.Unsupported, "`%s` needs Linux: run it on a Linux machine; `holdfast --help` shows the commands that work here",
				cmd.CommandPath())
		},
	}
}

// Package manual generates a program's documentation from its command tree: the --help pages, the same pages as Markdown and as man pages,
// and the errors for unknown commands and flags. It refers to no specific command, and imports only pkg/base/fault from this module.
package manual

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// Install sets up the help for a complete command tree. The root command must already have the --help flag.
func Install(root *cobra.Command) {
	root.SetHelpFunc(func(cmd *cobra.Command, _ []string) { printPage(cmd.OutOrStdout(), cmd) })
	root.SetUsageFunc(func(cmd *cobra.Command) error { printUsage(cmd.OutOrStderr(), cmd); return nil })
	root.SetFlagErrorFunc(flagError)
	rejectUnknownCommands(root)
}

// rejectUnknownCommands configures every command that only groups subcommands. Such a command prints its help when called without
// arguments, and fails for an unknown subcommand.
func rejectUnknownCommands(cmd *cobra.Command) {
	for _, c := range cmd.Commands() {
		rejectUnknownCommands(c)
	}
	if !cmd.HasSubCommands() {
		return
	}
	if cmd.Runnable() {
		if cmd.Args == nil { // the command takes no arguments of its own
			cmd.Args = func(cmd *cobra.Command, args []string) error {
				if len(args) > 0 {
					return unknownCommand(cmd, args[0])
				}
				return nil
			}
		}
		return
	}
	cmd.Args = cobra.ArbitraryArgs
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return unknownCommand(cmd, args[0])
		}
		return cmd.Help()
	}
}

// flagError returns the error for a flag that does not exist or has an invalid value. If the flag is unknown because the command itself is
// unknown, the error names the command instead.
func flagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); len(args) > 0 && cmd.HasSubCommands() {
		return unknownCommand(cmd, args[0])
	}
	return fault.New(fault.Invalid, "%w; `%s --help` lists the flags", err, cmd.CommandPath())
}

func unknownCommand(cmd *cobra.Command, name string) error {
	cmd.SuggestionsMinimumDistance = max(cmd.SuggestionsMinimumDistance, 2)
	if names := cmd.SuggestionsFor(name); len(names) > 0 {
		return fault.New(fault.Invalid, "%s has no command %q; did you mean %s?", cmd.CommandPath(), name, strings.Join(names, " or "))
	}
	return fault.New(fault.Invalid, "%s has no command %q: `%[1]s --help` lists its commands", cmd.CommandPath(), name)
}

// HelpCommand returns the `help` command, which prints the page of any command. The caller adds it to the command tree.
func HelpCommand(program string) *cobra.Command {
	return &cobra.Command{
		Use: "help [COMMAND...]", Short: "Show the help of a command, like --help",
		Example: "  " + program,
		RunE: func(cmd *cobra.Command, args []string) error {
			found, rest, err := cmd.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 && !found.DisableFlagParsing { // such a command accepts any words
				return unknownCommand(found, rest[0])
			}
			return found.Help()
		},
	}
}

// AddCompletion adds cobra's `completion` command to a group, and rewords its help to match the other commands.
func AddCompletion(root *cobra.Command, group string) {
	root.SetCompletionCommandGroupID(group)
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() != "completion" {
			continue
		}
		c.Short, c.Long = "Print a script that lets your shell complete commands", "The Debian package installs these scripts."
		for _, shell := range c.Commands() {
			shell.Short = "Print the script for " + shell.Name()
			_, shell.Long, _ = strings.Cut(shell.Long, "\n\n") // the rest explains how a shell loads the script
			shell.Long = strings.NewReplacer("#### ", "", "\t", "  ").Replace(shell.Long)
		}
	}
}

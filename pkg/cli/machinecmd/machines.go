package machinecmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

// This file has what the commands for a cluster of several machines share.

func addChangeFlags(cmd *cobra.Command) {
	cmd.Flags().String("token", "", console.TokenUsage)
	cmd.Flags().Bool("dry-run", false, "only show what would be done, and print the confirmation token")
	console.AddOutputFlag(cmd)
}

// startChange shows a change, asks for the confirmation, and starts it. After a dry run, the result has not started.
func startChange(
	cmd *cobra.Command, method jsonrpc.Method[machineapi.ChangeRequest, machineapi.Change], machine string,
) (machineapi.Change, error) {
	request := machineapi.ChangeRequest{Machine: machine}
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	if !dryRun {
		request.Token, _ = cmd.Flags().GetString("token")
	}
	change, err := connect.CallSupervisor(cmd, method, request)
	if err != nil {
		return change, err
	}
	err = console.Emit(cmd, change, nil, func(w io.Writer) {
		for _, step := range change.Steps {
			fmt.Fprintln(w, "~", step)
		}
		for _, warning := range change.Warnings {
			fmt.Fprintln(w, "!", warning)
		}
	})
	switch {
	case err != nil || dryRun && change.Started:
		change.Started = false
		return change, err
	case change.Started:
		return change, nil
	case dryRun:
		fmt.Fprintf(cmd.ErrOrStderr(), "next: repeat the command with --token %s and without --dry-run\n", shell.Quote(change.Token))
		return change, nil
	case console.TerminalOf(cmd) == nil:
		return change, fault.New(fault.Precondition, "nothing was done: to confirm, repeat the command with --token %s",
			shell.Quote(change.Token))
	}
	if !console.AskToType(cmd, change.Machine) {
		return change, fault.New(fault.Invalid, "you did not type %s: nothing was done", change.Machine)
	}
	request.Token = change.Token
	return connect.CallSupervisor(cmd, method, request)
}

const followMachinesInterval = 500 * time.Millisecond

// followMachines prints the leader's work until the condition holds. The work continues if the command is interrupted.
func followMachines(cmd *cobra.Command, done func(*statusapi.Machines) bool) error {
	var shown []string
	err := wait.Until(cmd.Context(), followMachinesInterval, func() (bool, error) {
		all, err := connect.CallSupervisor(cmd, machineapi.List, jsonrpc.None{})
		if err != nil || done(all) {
			return true, err
		}
		for _, line := range all.Work {
			if !slices.Contains(shown, line) {
				fmt.Fprintln(cmd.ErrOrStderr(), " ", line)
				shown = append(shown, line)
			}
		}
		return false, nil
	})
	if cmd.Context().Err() != nil {
		return fmt.Errorf("interrupted, but the cluster continues; `%s status` shows the progress: %w", console.Self(cmd), cmd.Context().Err())
	}
	return err
}

// PrintMachines prints the machines' part of the status.
func PrintMachines(w io.Writer, dir string, all *statusapi.Machines) {
	fmt.Fprintf(w, "\nmachines: %s\n", all.Summary)
	for _, line := range all.Work {
		fmt.Fprintf(w, "changing: %s\n", line)
	}
	if all.Encrypted {
		fmt.Fprintln(w, "network encryption: on")
	}
	if n := len(all.Invitations); n > 0 {
		fmt.Fprintf(w, "open invitations: %d; see `%s`\n", n, datadir.Command(dir, "invite", "--list"))
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nMACHINE\tADDRESS\tSTATE\tRUNS")
	for _, m := range all.List {
		if m.Name == all.This {
			m.Name += " (this)"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", m.Name, m.Address, m.State, console.OrDash(strings.Join(m.Roles, " ")))
	}
	_ = t.Flush() // there is nowhere to report a terminal write error
}

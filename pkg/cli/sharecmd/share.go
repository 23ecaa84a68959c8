// Package sharecmd has `holdfast share`: SMB and NFS shares, and their users and groups.
package sharecmd

import (
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

const (
	shareDryRunUsage = "only check the request, and show what would change"
	shareForceUsage  = "continue although clients are connected"
)

// ShareCommand returns `holdfast share`.
func ShareCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "share", Short: "Share cephfs volumes with Windows, macOS and Linux, over SMB or NFS",
		Long: "For SMB, add a user with `holdfast share user add` first. `holdfast share add` then prints how to connect.",
	}
	cmd.AddCommand(shareAdd(), shareList(), shareRemove(), shareGrant(), shareRevoke(), sharePrepare(), shareAddress(), shareUserCommand(),
		shareGroupCommand())
	return cmd
}

func completeShares(cmd *cobra.Command, _ []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	o, _ := connect.CallSupervisor(cmd, shareapi.List, jsonrpc.None{}) // a completion shows no error
	for _, e := range o.Shares {
		names = append(names, e.Name)
	}
	return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
}

func shareList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [NAME]", Aliases: []string{"show"}, Short: "List the shares and their clients; with a name, show how to connect",
		Example: "  holdfast share list\n  holdfast share list photos",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: console.CompleteFirst(completeShares),
		RunE: func(cmd *cobra.Command, args []string) error {
			o, err := connect.CallSupervisor(cmd, shareapi.List, jsonrpc.None{})
			if err != nil {
				return err
			}
			defer PrintShareNotes(cmd, &o)
			defer func() {
				for _, e := range o.Shares {
					if e.IsUnprepared {
						printPreparationHint(cmd, e)
					}
				}
			}()
			if len(args) == 0 {
				return console.Emit(cmd, o, shareTable(o), nil)
			}
			if o.Shares = o.Of(args[0], ""); len(o.Shares) == 0 {
				return fault.New(fault.NotFound, "share %q does not exist: `%s share list` shows the shares", args[0], console.Self(cmd))
			}
			defer printShareLimits(cmd, o)
			return console.Emit(cmd, o, nil, func(w io.Writer) { PrintShares(w, o) })
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func shareRemove() *cobra.Command {
	var request shareapi.RemoveRequest
	var smb, nfs bool
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Stop sharing a volume; the volume and its files remain",
		Example: "  holdfast share remove photos\n  holdfast share remove photos --nfs",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(completeShares),
		RunE: func(cmd *cobra.Command, args []string) error {
			what := "share " + args[0]
			request.Name = args[0]
			if smb != nfs {
				request.Protocol = map[bool]share.Protocol{true: share.SMB, false: share.NFS}[smb]
				what += " over " + string(request.Protocol)
			}
			return changeShares(cmd, shareapi.Remove, request, "- "+what+"; its volume remains")
		},
	}
	cmd.Flags().BoolVar(&smb, "smb", false, "remove only SMB")
	cmd.Flags().BoolVar(&nfs, "nfs", false, "remove only NFS")
	cmd.Flags().BoolVar(&request.Force, "force", false, shareForceUsage)
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, shareDryRunUsage)
	return cmd
}

func shareAddress() *cobra.Command {
	var request shareapi.AddressRequest
	cmd := &cobra.Command{
		Use: "address IP/PREFIX|none", Short: "Give the shares an address of their own, which moves to another machine after a failure",
		Long: "Choose an unused IPv4 address in the machines' network, outside of the DHCP range. The servers restart and listen only " +
			"there, so another Samba can keep the machine's own address. With none, one machine serves the shares on all its addresses again.",
		Example: "  holdfast share address 192.168.1.50/24\n  holdfast share address none",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if args[0] != "none" {
				if request.Address, err = share.ParseAddress(args[0]); err != nil {
					return err
				}
			}
			return changeShares(cmd, shareapi.SetAddress, request, "~ the shares' own address: "+args[0])
		},
	}
	cmd.Flags().BoolVar(&request.Force, "force", false, shareForceUsage)
	cmd.Flags().BoolVar(&request.DryRun, "dry-run", false, shareDryRunUsage)
	return cmd
}

func addShareWarningFlags(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask after a warning; without a terminal, the command never asks")
	cmd.Flags().Bool("dry-run", false, shareDryRunUsage)
}

// warnOfShareChange prints the warnings of a request's dry run, whose field is dryRun. On a terminal, the user must then agree.
func warnOfShareChange[Request any](
	cmd *cobra.Command, method jsonrpc.Method[Request, shareapi.Overview], request *Request, dryRun *bool,
) error {
	*dryRun = true
	o, err := connect.CallSupervisor(cmd, method, *request)
	*dryRun = console.IsDryRun(cmd)
	if err != nil {
		return err
	}
	console.PrintWarningLines(cmd, o.Warnings)
	if yes, _ := cmd.Flags().GetBool("yes"); len(o.Warnings) == 0 || yes || !console.IsInteractive(cmd) || console.AgreesToPreview(cmd) {
		return nil
	}
	return console.Unconfirmed(cmd)
}

func warnAndChangeShares[Request any](
	cmd *cobra.Command, method jsonrpc.Method[Request, shareapi.Overview], request *Request, dryRun *bool, change string,
) error {
	if err := warnOfShareChange(cmd, method, request, dryRun); err != nil {
		return err
	}
	return changeShares(cmd, method, *request, change)
}

// changeShares makes a call, and prints the change unless it was refused.
func changeShares[Request any](
	cmd *cobra.Command, method jsonrpc.Method[Request, shareapi.Overview], request Request, change string,
) error {
	o, err := connect.CallSupervisor(cmd, method, request)
	if err != nil {
		return err
	}
	if console.IsDryRun(cmd) {
		fmt.Fprintln(cmd.ErrOrStderr(), change, "(dry run: nothing was changed)")
		PrintShareNotes(cmd, &shareapi.Overview{Notes: o.Notes})
		return nil
	}
	fmt.Fprintln(cmd.ErrOrStderr(), change)
	PrintShareNotes(cmd, &o)
	if string(method) == string(shareapi.SetAddress) { // it restarts all servers
		return o.RequireAvailable(console.Self(cmd))
	}
	return o.RequireApplied(console.Self(cmd))
}

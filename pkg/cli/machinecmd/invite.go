package machinecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/wait"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// InviteCommand returns `holdfast invite`.
func InviteCommand() *cobra.Command {
	var address, cancel string
	var yes, dryRun, list bool
	var valid time.Duration
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print a token with which another machine joins this cluster",
		Long: "Enter the token on the other machine, when `holdfast join` asks for it. It admits one machine, which becomes an " +
			"administrator of the cluster, so keep it secret. If it has leaked, cancel it.\n\n" +
			"If the cluster listens on a loopback address, the command first moves it to this machine's network address. That restarts Ceph's " +
			"daemons, and mounted volumes pause for some seconds. Volumes that the kernel has attached must be unmounted for the move.",
		Example: "  holdfast invite\n  holdfast invite --yes --ceph-addr 10.0.0.1 -o json\n  holdfast invite --cancel all",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if list {
				return listInvitations(cmd)
			} else if cmd.Flags().Changed("cancel") {
				return cancelInvitations(cmd, cancel, dryRun)
			}
			change, err := connect.CallSupervisor(cmd, machineapi.EnableJoining, machineapi.EnableJoiningRequest{Address: address, DryRun: true})
			if err != nil {
				return err
			}
			if dryRun {
				return console.Emit(cmd, change, nil, func(w io.Writer) {
					fmt.Fprintf(w, "~ the cluster would listen on %s, and invite one machine (dry run: nothing was done)\n", change.To)
				})
			}
			if connect.MemberName(cmd) == "" {
				if err := enableJoining(cmd, change, yes); err != nil {
					return err
				}
			}
			invitation, err := connect.CallSupervisor(cmd, machineapi.Invite, machineapi.InviteRequest{Valid: valid})
			if err != nil {
				return err
			}
			return console.Emit(cmd, invitation, nil, func(w io.Writer) {
				fmt.Fprintf(cmd.ErrOrStderr(), "Run `holdfast join` on the next machine before %s, and enter this token:\n",
					localMinute(invitation.Expires))
				fmt.Fprintln(w, invitation.Token)
				if invitation.Unencrypted {
					fmt.Fprintf(cmd.ErrOrStderr(), "note: Ceph's traffic between the machines is not encrypted. If you do not trust the network, "+
						"see `%s network encrypt`\n", console.Self(cmd))
				}
			})
		},
	}
	cmd.Flags().StringVar(&address, "ceph-addr", "", "`IP` address to which a cluster on loopback moves (default: that of the default route)")
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "move a cluster away from loopback without asking")
	cmd.Flags().DurationVar(&valid, "ttl", time.Hour, "how long the token is valid, up to 168h")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show the address that the cluster would use, or what would be cancelled")
	cmd.Flags().BoolVar(&list, "list", false, "list the invitations that can still be used")
	cmd.Flags().StringVar(&cancel, "cancel", "", "cancel the invitation with this `ID` of --list, or \"all\"")
	for _, other := range []string{"ceph-addr", "ttl"} {
		cmd.MarkFlagsMutuallyExclusive("list", "cancel", other)
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// restartTimeout is how long a supervisor may take to replace itself.
const restartTimeout = time.Minute

// enableJoining makes a cluster of one machine ready for more, and waits until it is up again.
func enableJoining(cmd *cobra.Command, change machineapi.AddressChange, yes bool) error {
	if change.To != change.From && !yes {
		to := change.To
		if change.Interface != "" {
			to += " (" + change.Interface + ")"
		}
		if console.TerminalOf(cmd) == nil {
			return fault.New(fault.Precondition, "this cluster listens on %s, which other machines cannot reach. Add --yes to move it to %s; "+
				"volumes pause for some seconds", change.From, to)
		}
		if !console.AskYes(cmd, fmt.Sprintf("This cluster listens on %s. Move it to %s? Volumes pause for some seconds.", change.From, to)) {
			return fault.New(fault.Precondition, "nothing was done; --ceph-addr chooses another address")
		}
	}
	if _, err := connect.CallSupervisor(cmd, machineapi.EnableJoining, machineapi.EnableJoiningRequest{Address: change.To}); err != nil {
		return err
	}
	dir, _ := connect.DataDir(cmd) // the call has checked it
	ctx, cancel := context.WithTimeout(cmd.Context(), restartTimeout)
	defer cancel()
	err := wait.Until(ctx, followMachinesInterval/5, func() (bool, error) {
		_, err := machineapi.Invite.Call(ctx, jsonrpc.NewUnixClient(supervisorapi.Socket(dir)), machineapi.InviteRequest{})
		return errors.Is(err, fault.Invalid), nil // only the new supervisor looks at the request, which has no lifetime
	})
	if err != nil {
		return fmt.Errorf("the supervisor did not restart: run `%s up`, then repeat this command: %w", console.Self(cmd), err)
	}
	show := console.NewProgress(cmd.ErrOrStderr())
	defer show.Close()
	return supervisorapi.NewClient(dir).Follow(cmd.Context(), show.Event)
}

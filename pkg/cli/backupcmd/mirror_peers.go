package backupcmd

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func addPeerFlags(cmd *cobra.Command, space, address string) {
	flags := cmd.Flags()
	flags.String("space", "", "most `SIZE` that the peer's copies and their snapshots may use here"+space)
	flags.String("keep", "", "`RULE` for the snapshots of the copies in this cluster (at first hourly=24,daily=7,weekly=4)")
	flags.String("bandwidth-limit", "", "send at most this `RATE` to the peer, such as 5MiB/s, or none")
	flags.String("address", "", address)
	flags.Bool("send-keys", false, "let the peer unlock its copies of this cluster's encrypted volumes, and read them")
	flags.Bool("send-passwords", false, "send the password hashes of the SMB users of mirrored shares, with which the peer could log in here")
	console.AddOutputFlag(cmd)
}

func readPeerRequest(cmd *cobra.Command, name string) (r mirrorapi.PeerRequest, err error) {
	flags := cmd.Flags()
	r.Name = name
	r.Address, _ = flags.GetString("address")
	r.Listen, _ = flags.GetString("listen")
	r.Replace, _ = flags.GetBool("replace")
	if text, _ := flags.GetString("space"); flags.Changed("space") {
		r.Space = new(storage.Bytes)
		if *r.Space, err = console.ParseLimit(text); err != nil {
			return r, fault.New(fault.Invalid, "--space: %q is not a size such as 2TB", text)
		}
	}
	if text, _ := flags.GetString("keep"); flags.Changed("keep") {
		r.Keep = new(retention.Rule)
		if *r.Keep, err = retention.Parse(text); err != nil {
			return r, fmt.Errorf("--keep: %w", err)
		}
	}
	for name, into := range map[string]**bool{"send-keys": &r.SendsKeys, "send-passwords": &r.SendsPasswords} {
		if value, _ := flags.GetBool(name); flags.Changed(name) {
			*into = &value
		}
	}
	r.BandwidthLimit, err = ReadBandwidthLimit(cmd)
	return r, err
}

func describePeer(p mirrorapi.Peer) string {
	text := fmt.Sprintf("peer %s: %s; its copies use %s of %s here, and keep %s", p.Name, p.Link, p.Used, p.Space, p.Keep)
	if !p.AcceptsVolumes {
		text += "; it may only send back volumes of this cluster"
	}
	if p.SendsKeys {
		text += "; it gets the keys of encrypted volumes"
	}
	if p.SendsPasswords {
		text += "; it gets the passwords of SMB users"
	}
	if p.BandwidthLimit > 0 {
		text += fmt.Sprintf("; it is sent at most %s/s", p.BandwidthLimit)
	}
	return text
}

func emitPeer(cmd *cobra.Command, p mirrorapi.Peer) error {
	return console.Emit(cmd, p, nil, func(w io.Writer) { fmt.Fprintln(w, describePeer(p)) })
}

const replaceUsage = "revoke the key of the peer with this name, and keep its mirrors"

func mirrorInvite() *cobra.Command {
	cmd := &cobra.Command{
		Use: "invite [PEER]", Short: "Let another cluster connect, and send its volumes to this one", Args: cobra.MaximumNArgs(1),
		Long: "The command prints a token for `holdfast mirror connect`, which works once, within a day. PEER is this cluster's name for the " +
			"other one; the default is \"peer\". This machine then listens on one TCP port, with mutual TLS.",
		Example: "  holdfast mirror invite main --space 2TB\n  holdfast mirror invite main --address nas.example.org:7490",
		RunE: func(cmd *cobra.Command, args []string) error {
			request, err := readPeerRequest(cmd, cmp.Or(console.FirstArg(args), "peer"))
			if err != nil {
				return err
			}
			invitation, err := connect.CallSupervisor(cmd, mirrorapi.Invite, request)
			if err != nil {
				return err
			}
			defer fmt.Fprintf(cmd.ErrOrStderr(), "%s\nnext: in the other cluster, which must reach %s, run `holdfast mirror connect NAME` and "+
				"enter the token\n", describePeer(invitation.Peer), invitation.Addresses[0])
			return console.Emit(cmd, invitation, nil, func(w io.Writer) { fmt.Fprintln(w, invitation.Token) })
		},
	}
	cmd.Flags().String("listen", ":"+mirrorapi.DefaultPort, "`ADDRESS` and port to listen on")
	cmd.Flags().Bool("replace", false, replaceUsage)
	addPeerFlags(cmd, " (default: half of the free space)",
		"`HOST:PORT` at which the other cluster reaches this machine (default: its addresses)")
	return cmd
}

func mirrorConnect() *cobra.Command {
	cmd := &cobra.Command{
		Use: "connect PEER", Short: "Connect to a cluster that has invited this one", Args: cobra.ExactArgs(1),
		Long: "The command asks for the token of `holdfast mirror invite`, or reads it from standard input. PEER is this cluster's name for " +
			"the other one. This machine opens all connections, also for a failback, so it can be behind NAT.",
		Example: "  holdfast mirror connect standby\n  holdfast mirror connect standby --bandwidth-limit 5MiB/s",
		RunE: func(cmd *cobra.Command, args []string) error {
			request, err := readPeerRequest(cmd, args[0])
			if err != nil {
				return err
			}
			if len(args[0]) > 100 { // not quoted, because it may be the token
				return fault.New(fault.Invalid, "the argument is a name for the other cluster: enter the token when the command asks for it")
			}
			if request.Token, err = console.ReadHidden(cmd, cmd.InOrStdin(), "Token from `holdfast mirror invite`: "); err != nil {
				return fmt.Errorf("read the token: %w", err)
			}
			p, err := connect.CallSupervisor(cmd, mirrorapi.Connect, request)
			if err != nil {
				return err
			}
			defer fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume protect VOLUME --mirror %s\n", console.Self(cmd), shell.Quote(p.Name))
			return emitPeer(cmd, p)
		},
	}
	cmd.Flags().Bool("replace", false, replaceUsage)
	addPeerFlags(cmd, "; without it, the peer can only send back this cluster's volumes", "`HOST:PORT` of the peer (default: from the token)")
	return cmd
}

func mirrorSet() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set PEER", Short: "Change a peer's space, rule, bandwidth limit or address", Args: cobra.ExactArgs(1),
		Long:    "What the command does not name stays as it is. A rule that keeps less deletes the surplus snapshots of the copies.",
		Example: "  holdfast mirror set main --space 4TB --keep daily=14,monthly=6",
		RunE: func(cmd *cobra.Command, args []string) error {
			request, err := readPeerRequest(cmd, args[0])
			if err != nil {
				return err
			}
			preview := request
			preview.DryRun = true
			change, err := connect.CallSupervisor(cmd, mirrorapi.Set, preview)
			agreed := err == nil
			if change.KeepsLess {
				fmt.Fprintln(cmd.ErrOrStderr(), "warning: the rule keeps less than before, so snapshots of the copies may be deleted at once")
			}
			if agreed && (change.KeepsLess || console.IsDryRun(cmd)) {
				agreed, err = confirmPreview(cmd)
			}
			if agreed {
				change, err = connect.CallSupervisor(cmd, mirrorapi.Set, request)
			}
			if err != nil {
				return err
			}
			return emitPeer(cmd, change.Peer)
		},
	}
	addPeerFlags(cmd, "", "new `HOST:PORT` of a peer that this cluster connects to")
	cmd.Flags().Bool("yes", false, "do not ask if the rule keeps less")
	cmd.Flags().Bool("dry-run", false, "only show the settings that the peer would have")
	return cmd
}

func mirrorRemove() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove PEER", Short: "Revoke a peer's key, and stop its mirrors", Args: cobra.ExactArgs(1),
		Long:    "No volume is deleted, here or there. A copy stays until you delete it, or promote it with --force.",
		Example: "  holdfast mirror remove standby",
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := connect.CallSupervisor(cmd, mirrorapi.Remove, mirrorapi.PeerRequest{Name: args[0], DryRun: true})
			if err != nil {
				return err
			}
			fmt.Fprintf(cmd.ErrOrStderr(), "~ revoke the key of peer %s\n", args[0])
			for _, m := range all.Mirrors {
				effect := map[bool]string{true: "is no longer mirrored", false: "gets no more updates"}[m.Role == statusapi.MirrorPrimary]
				fmt.Fprintf(cmd.ErrOrStderr(), "~ volume %s %s\n", m.Volume, effect)
			}
			agreed, err := confirmPreview(cmd)
			if agreed {
				all, err = connect.CallSupervisor(cmd, mirrorapi.Remove, mirrorapi.PeerRequest{Name: args[0]})
			}
			if err != nil {
				return err
			}
			return console.Emit(cmd, all, nil, func(w io.Writer) {
				if agreed {
					fmt.Fprintf(w, "peer %s was removed\n", args[0])
				}
			})
		},
	}
	addConfirmationFlags(cmd)
	return cmd
}

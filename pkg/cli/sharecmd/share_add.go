package sharecmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/share"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// shareFlags are the flags of `share add`.
type shareFlags struct {
	request  shareapi.AddRequest
	smb, nfs bool
	users    share.SMBAccess
	networks share.NFSAccess
	allow    []string
	size     string
}

func shareAdd() *cobra.Command {
	var f shareFlags
	cmd := &cobra.Command{
		Use: "add NAME", Aliases: []string{"create"}, Short: "Share a cephfs volume, or change who may use a share",
		Long: "For an existing share, the flags replace all settings of their protocol, and the other protocol stays as it is. A share can " +
			"have both protocols, but only one of them may write. `holdfast share grant` and `revoke` change single users.",
		Example: "  holdfast share add photos --smb --write ann --read bob\n" +
			"  holdfast share add mac --smb --write ann --time-machine --size 1TiB\n" +
			"  holdfast share add media --nfs --allow 192.168.1.0/24",
		Args: cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			request, err := f.parse(cmd, args[0])
			if err != nil {
				return err
			}
			return addShare(cmd, request)
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&f.smb, "smb", false, "share over SMB, for Windows, macOS and Linux")
	flags.StringSliceVar(&f.users.Write, "write", nil, "SMB: the `USERS` and @groups who may read and write; can be repeated")
	flags.StringSliceVar(&f.users.Read, "read", nil, "SMB: the `USERS` and @groups who may only read; can be repeated")
	flags.BoolVar(&f.users.TimeMachine, "time-machine", false, "SMB: offer the share to Macs as a disk for Time Machine")
	flags.BoolVar(&f.nfs, "nfs", false, "share over NFS 4.1, which has no passwords and no encryption")
	flags.StringSliceVar(&f.allow, "allow", nil, "NFS: the `NETWORKS` or addresses that may mount the share; can be repeated")
	flags.BoolVar(&f.networks.ReadOnly, "read-only", false, "NFS: allow no writes")
	flags.BoolVar(&f.networks.NoRootSquash, "no-root-squash", false, "NFS: give the clients' root all rights, instead of those of nobody")
	flags.StringVar(&f.request.Volume, "volume", "", "the `VOLUME` to share (default: the one with the share's name)")
	flags.StringVar(&f.size, "size", "", "create the volume with this size if it does not exist, such as 100GiB")
	flags.BoolVar(&f.request.DryRun, "dry-run", false, shareDryRunUsage)
	AddDisableServersFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func (f shareFlags) parse(cmd *cobra.Command, name string) (r shareapi.AddRequest, err error) {
	r, r.Name = f.request, name
	switch isSet := cmd.Flags().Changed; {
	case !f.smb && slices.ContainsFunc([]string{"write", "read", "time-machine"}, isSet):
		return r, fault.New(fault.Invalid, "--write, --read and --time-machine need --smb")
	case !f.nfs && slices.ContainsFunc([]string{"allow", "read-only", "no-root-squash"}, isSet):
		return r, fault.New(fault.Invalid, "--allow, --read-only and --no-root-squash need --nfs, and do not apply to SMB")
	}
	for _, text := range f.allow {
		network, err := share.ParseNetwork(text)
		if err != nil {
			return r, fmt.Errorf("--allow: %w", err)
		}
		f.networks.Allow = append(f.networks.Allow, network)
	}
	if f.smb {
		r.SMB = &f.users
	}
	if f.nfs {
		r.NFS = &f.networks
	}
	if f.size != "" {
		if r.Size, err = console.ParseBytes(f.size); err != nil {
			return r, fmt.Errorf("--size: %w", err)
		}
	}
	return r, nil
}

func addShare(cmd *cobra.Command, request shareapi.AddRequest) error {
	wouldDisable, err := OfferToDisableServers(cmd, share.Share{SMB: request.SMB, NFS: request.NFS}.Protocols())
	if err != nil {
		return err
	}
	request.IgnorePorts = wouldDisable
	progress := time.AfterFunc(3*time.Second, func() { fmt.Fprintln(cmd.ErrOrStderr(), "waiting for the servers") })
	o, err := connect.CallSupervisor(cmd, shareapi.Add, request)
	progress.Stop()
	if err != nil {
		return err
	}
	console.PrintWarningLines(cmd, o.Warnings)
	for _, old := range o.Earlier {
		if now := o.Of(old.Name, old.Protocol); len(now) == 1 && now[0].Access() != old.Access() {
			fmt.Fprintf(cmd.ErrOrStderr(), "- the earlier settings of share %s over %s: %s\n", old.Name, old.Protocol, old.Access())
		}
	}
	o.Shares, o.Earlier = o.Of(request.Name, ""), nil
	if request.DryRun {
		var changes []string
		for _, e := range o.Shares {
			changes = append(changes, fmt.Sprintf("+ share %s over %s: %s", e.Name, e.Protocol, e.Access()))
		}
		defer PrintShareNotes(cmd, &shareapi.Overview{Notes: o.Notes})
		return console.EmitDryRun(cmd, "", changes...)
	}
	if err := console.Emit(cmd, o, nil, func(w io.Writer) { PrintShares(w, o) }); err != nil {
		return err
	}
	PrintShareNotes(cmd, &o)
	printShareLimits(cmd, o)
	if i := slices.IndexFunc(o.Shares, func(e shareapi.Endpoint) bool { return e.IsUnprepared }); i >= 0 {
		if err := offerPreparation(cmd, o.Shares[i]); err != nil {
			return err
		}
	}
	return o.RequireAvailable(console.Self(cmd))
}

package machinecmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/clientfile"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// ClientCommand returns `holdfast client`.
func ClientCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "client",
		Short: "Let another machine or a Kubernetes cluster use volumes",
		Long: "A client creates and mounts volumes in this cluster with keys of its own, and sees only its own volumes. Run `export`, `list` " +
			"and `revoke` on the cluster's machine, and `import` on the client.",
	}
	cmd.AddCommand(connect.ClusterOnly(clientExportCommand()), clientImportCommand(), connect.ClusterOnly(clientListCommand()),
		connect.ClusterOnly(clientRevokeCommand()), clientExternalCommand())
	return cmd
}

func clientExportCommand() *cobra.Command {
	var replace console.OverwriteConsent
	var overwrite bool
	var path, keyType string
	cmd := &cobra.Command{
		Use:   "export NAME",
		Short: "Create a client, and write the file that it needs",
		Long: "The file contains the cluster's addresses and the client's keys, and has mode 0600. Anyone who has it can read and delete the " +
			"client's volumes.\n\nExporting a client again gives the same keys, and adds access to pools that were created since. A revoked " +
			"client gets new keys, and its volumes back.",
		Example: "  holdfast client export laptop\n  holdfast client export laptop --file - | ssh root@laptop holdfast client import -",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := clientsDir(cmd, args[0])
			if err != nil {
				return err
			}
			if _, err := config.ParseKeyType(keyType); err != nil && keyType != "" {
				return fmt.Errorf("--key-type: %w", err)
			}
			if path = cmp.Or(path, args[0]+".client.json"); path != "-" {
				if err = connect.CheckKeyFile(path, dir); err == nil && !console.IsDryRun(cmd) {
					err = replace.Confirm(cmd, path)
				}
			}
			if err != nil {
				return err
			}
			if console.IsDryRun(cmd) {
				step := "create or update client " + args[0] + ", and write its keys to " + path
				if keyType != "" {
					step += "; existing keys of another type than " + keyType + " are replaced"
				}
				return previewExport(cmd, dir, step, path)
			}
			return exportClient(cmd, dir, args[0], path, keyType)
		},
	}
	cmd.Flags().StringVarP(&path, "file", "f", "", "file to write, or - for standard output (default: NAME.client.json)")
	cmd.Flags().StringVar(&keyType, "key-type", "", "aes, which works everywhere and is the default for a new client, or aes256k, which "+
		"needs Ceph 20.2.4 and Linux 7.0 on the client; existing keys of the other type are replaced")
	replace.AddFlags(cmd, &overwrite)
	console.AddDryRunFlag(cmd)
	return cmd
}

// clientsDir checks a client's name, and returns the directory of an existing cluster.
func clientsDir(cmd *cobra.Command, names ...string) (string, error) {
	for _, name := range names {
		if err := config.Client(name).Check(); err != nil {
			return "", err
		}
	}
	dir, err := connect.DataDir(cmd)
	if err == nil {
		_, err = config.ReadIdentity(dir)
	}
	return dir, err
}

func exportClient(cmd *cobra.Command, dir, name, path, keyType string) error {
	content, err := supervisorapi.NewClient(dir).ExportClient(cmd.Context(), name, keyType)
	if err != nil {
		return connect.WithUpHint(cmd, err)
	}
	file, err := clientfile.Parse(bytes.NewReader(content))
	if err != nil {
		return err
	}
	w := cmd.ErrOrStderr()
	if has, _ := config.TypeOfKey(file.NodeKey.Reveal()); keyType == "" && has != config.AES { // Parse has checked the key
		fmt.Fprintf(w, "warning: the keys have the type %s, which Debian 12 and 13 cannot use. To replace them, unmount the "+
			"client's volumes, and add --key-type aes\n", has)
	}
	if file.IsLocal() {
		fmt.Fprintf(w, "warning: the cluster listens on %s, so the file works only on this machine. For other machines, run `%s down`, then "+
			"`%[2]s up --ceph-addr IP`, and export the client again\n", file.Addresses()[0].Addr(), console.Self(cmd))
	}
	if path == "-" {
		_, err := cmd.OutOrStdout().Write(content)
		return err
	}
	if err := durable.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	fmt.Fprintf(w, "wrote %s: it contains keys, so keep it secret\nnext: copy it to the client, and run `holdfast client import %s` there\n",
		path, shell.Quote(path))
	return nil
}

func clientListCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the clients, and the machines from which they are connected",
		Example: "  holdfast client list",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := clientsDir(cmd)
			if err != nil {
				return err
			}
			list, err := listClients(cmd.Context(), dir)
			if err != nil {
				return connect.WithUpHint(cmd, err)
			}
			table := &console.Table{Header: []string{"NAME", "STATE", "CONNECTED FROM", "NAMESPACE"}, Wide: 1}
			for _, c := range list {
				state := "active"
				switch {
				case c.Revoked && len(c.Machines) > 0:
					state = "partly revoked"
					fmt.Fprintf(cmd.ErrOrStderr(), "warning: client %s has no keys, but its open connections may still write: "+
						"run `%s client revoke %s --yes`, or export it again to restore its access\n", c.Name, console.Self(cmd), shell.Quote(c.Name))
				case c.Unchecked || len(c.Unconfirmed) > 0:
					state = "revoked, connections unknown"
				case c.Revoked:
					state = "revoked"
				}
				warnOfUnknownMounts(cmd, c)
				table.Rows = append(table.Rows, []string{c.Name, state, cmp.Or(strings.Join(c.Machines, ", "), "-"), c.Namespace})
			}
			return console.Emit(cmd, list, table, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func clientRevokeCommand() *cobra.Command {
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Remove a client's keys and disconnect it",
		Long: "Programs that use the client's volumes get I/O errors at once, and lose the writes that they have not synced. The volumes " +
			"stay in the cluster: `holdfast client export NAME` gives access to them again, with new keys.",
		Example: "  holdfast client revoke laptop --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := clientsDir(cmd, args[0])
			if err != nil {
				return err
			}
			return connect.WithUpHint(cmd, revokeClient(cmd, dir, args[0], yes && !dryRun))
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, console.YesUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be done")
	console.AddOutputFlag(cmd)
	return cmd
}

const listClientsTimeout = 10 * time.Second

func listClients(ctx context.Context, dir string) ([]statusapi.ClientInfo, error) {
	ctx, cancel := context.WithTimeout(ctx, listClientsTimeout)
	defer cancel()
	list, err := supervisorapi.NewClient(dir).Clients(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return nil, fmt.Errorf("list the clients: Ceph does not respond; `holdfast status` shows why: %w", ctx.Err())
	}
	return list, err
}

func revokeClient(cmd *cobra.Command, dir, name string, apply bool) error {
	list, err := listClients(cmd.Context(), dir)
	i := slices.IndexFunc(list, func(c statusapi.ClientInfo) bool { return c.Name == name })
	machines := func(c statusapi.ClientInfo) string { return cmp.Or(strings.Join(c.Machines, ", "), "none") }
	switch {
	case apply && errors.Is(err, context.DeadlineExceeded): // the list needs OSDs, but removing the keys does not
	case err != nil:
		return err
	case i < 0:
		return fault.New(fault.NotFound, "there is no client %s: `%s client list` shows the clients", name, console.Self(cmd))
	case !apply:
		err := console.Emit(cmd, list[i], nil, func(w io.Writer) {
			fmt.Fprintf(w, "~ client %s would lose its keys, but keep its volumes; machines to disconnect: %s\n", name, machines(list[i]))
		})
		if err != nil || !console.AgreesToPreview(cmd) {
			fmt.Fprintf(cmd.ErrOrStderr(), "nothing was done: to revoke the client, run `%s client revoke %s --yes`\n", console.Self(cmd),
				shell.Quote(name))
			return cmp.Or(err, console.Unconfirmed(cmd))
		}
	}
	revoked, err := supervisorapi.NewClient(dir).RevokeClient(cmd.Context(), name)
	if err != nil {
		return fmt.Errorf("client %s may still have access, so repeat this command: %w", name, err)
	}
	warnOfUnknownMounts(cmd, revoked)
	return console.Emit(cmd, revoked, nil, func(w io.Writer) {
		fmt.Fprintf(w, "revoked client %s; its volumes are kept; disconnected machines: %s\n", name, machines(revoked))
	})
}

func warnOfUnknownMounts(cmd *cobra.Command, revoked statusapi.ClientInfo) {
	for _, node := range revoked.Unconfirmed {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s has a mount whose connection Holdfast cannot identify. If that machine is suspended or "+
			"disconnected, the mount may write again when it returns: power the machine off\n", node)
	}
}

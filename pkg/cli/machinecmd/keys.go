package machinecmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// KeysCommand returns `holdfast keys`.
func KeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Save the keys of encrypted data, or replace the cluster's keys",
		Long: "The keys of encrypted volumes and encrypted OSDs are in --data-dir only. `holdfast rescue` needs a copy of them " +
			"after that directory is lost.",
	}
	cmd.AddCommand(console.WithKubernetes(keysExportCommand(), exportKubernetesKeys), connect.ClusterOnly(keysConfirmCommand()),
		connect.ClusterOnly(keysRotateCommand()), connect.ClusterOnly(keysCleanCommand()))
	return cmd
}

func keysExportCommand() *cobra.Command {
	var replace console.OverwriteConsent
	var overwrite bool
	cmd := &cobra.Command{
		Use:   "export FILE",
		Short: "Write the keys of encrypted volumes, encrypted OSDs and the cluster's settings to a file",
		Long: "Store the file on another machine: `holdfast rescue --keys FILE` needs it if the system disk dies. The file is not " +
			"encrypted, and has mode 0600. On a client, `holdfast client import --keys FILE` reads it. " +
			"Anyone who has the file and the disks can read your data and your backups.\n\n" +
			"`holdfast status` reminds you when a new export is needed. The cluster must be up.\n\n" +
			"An export never destroys a key. It refuses to replace a file whose passphrase a volume needs and the cluster lacks. " +
			"If the file has other keys that the cluster lacks, it is first copied to FILE.1.\n\n" +
			"On Kubernetes, FILE must be new. It gets the Secrets with the cluster's keys, for `kubectl apply`.",
		Example: "  holdfast keys export /mnt/stick/holdfast.keys",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := connect.DataDir(cmd)
			if err != nil {
				return err
			}
			if err := connect.CheckExportPlace(args[0], dir); err != nil {
				return err
			}
			if console.IsDryRun(cmd) {
				return previewExport(cmd, dir, "write the keys to "+args[0], args[0])
			}
			if err := replace.Confirm(cmd, args[0]); err != nil {
				return err
			}
			return connect.ExportKeys(cmd, dir, args[0])
		},
	}
	replace.AddFlags(cmd, &overwrite)
	console.AddDryRunFlag(cmd)
	return cmd
}

func keysConfirmCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "confirm", Short: "Confirm that the key export and the passwords of the backup targets are stored elsewhere", Args: cobra.NoArgs,
		Long: "Nothing in the cluster survives a fire, and backups cannot be read without their passwords. The status reminds you of each " +
			"new export and target until you run this command. `holdfast backup target password NAME` prints a password.",
		Example: "  holdfast keys confirm --dry-run\n  holdfast keys confirm",
		RunE: func(cmd *cobra.Command, _ []string) error {
			names, err := connect.CallSupervisor(cmd, machineapi.ConfirmSaved, machineapi.ConfirmRequest{DryRun: console.IsDryRun(cmd)})
			if err != nil {
				return err
			}
			return console.Emit(cmd, map[string][]string{"secrets": append([]string{}, names...)}, nil, func(w io.Writer) {
				switch {
				case len(names) == 0:
					fmt.Fprintln(w, "there is nothing to confirm")
				case console.IsDryRun(cmd):
					fmt.Fprintln(w, "not confirmed yet:", strings.Join(names, ", "))
				default:
					fmt.Fprintln(w, "confirmed as stored elsewhere:", strings.Join(names, ", "))
				}
			})
		},
	}
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// previewExport is the dry run of a command that gets keys from the supervisor, and writes them to a file.
func previewExport(cmd *cobra.Command, dir, step, path string) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), connect.SupervisorTimeout)
	defer cancel()
	if _, err := supervisorapi.NewClient(dir).Status(ctx); err != nil {
		return connect.WithUpHint(cmd, err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "~ %s\nnothing was done\n", step)
	if info, err := os.Stat(path); err == nil && path != "-" {
		console.FileTarget(path, info).PrintNextStep(cmd)
	}
	return nil
}

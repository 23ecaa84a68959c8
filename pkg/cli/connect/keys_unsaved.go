package connect

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/datadir"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// This file keeps a user from losing secrets that exist only in the data directory.

func findUnsaved(cmd *cobra.Command, dir string) (machineapi.Unsaved, error) {
	ctx, cancel := context.WithTimeout(cmd.Context(), 10*time.Second)
	defer cancel()
	return machineapi.FindUnsaved.Call(ctx, jsonrpc.NewUnixClient(supervisorapi.Socket(dir)), jsonrpc.None{})
}

// WithKeyExport makes a command that can create a key ask for an export after it has succeeded on a terminal. Otherwise the status warns.
func WithKeyExport(cmd *cobra.Command) *cobra.Command {
	cmd.PostRun = func(cmd *cobra.Command, _ []string) {
		dir, err := DataDir(cmd)
		if err != nil || !console.IsInteractive(cmd) {
			return
		}
		if unsaved, _ := findUnsaved(cmd, dir); unsaved.EncryptedData { // the command has succeeded, whatever this check returns
			askForKeyExport(cmd, func(path string) error { return exportToOtherDisk(cmd, dir, path) })
		}
	}
	return cmd
}

// askForKeyExport asks for a file until export succeeds, or the user gives up.
func askForKeyExport(cmd *cobra.Command, export func(path string) error) {
	out := cmd.ErrOrStderr()
	fmt.Fprintln(out, "\nThe keys of the encrypted data have not been exported. If the system disk dies, that data is lost.")
	for {
		path := console.Prompt(cmd, "Export them to a file on a disk without backups, such as /mnt/stick/holdfast.keys (Enter skips this): ")
		if path == "" {
			fmt.Fprintf(out, "warning: the keys were not exported, and the status warns until you run `%s keys export FILE`\n", console.Self(cmd))
			return
		}
		err := export(path)
		if err == nil {
			return
		}
		fmt.Fprintln(out, "!", err)
	}
}

func exportToOtherDisk(cmd *cobra.Command, dir, path string) error {
	if err := CheckExportPlace(path, dir); err != nil {
		return err
	}
	if datadir.IsOnSystemDisk(dir, path) {
		return fault.New(fault.Invalid, "%s would be lost together with the system or the cluster: mount another disk, and name a file on it",
			path)
	}
	if err := (&console.OverwriteConsent{Overwrite: new(false)}).Confirm(cmd, path); err != nil {
		return fault.New(fault.Exists, "%s was not replaced: name another file", path)
	}
	return ExportKeys(cmd, dir, path)
}

// WarnOfBackupPasswords names the passwords that a wipe may destroy. It is silent only if the user has confirmed that all are saved.
func WarnOfBackupPasswords(cmd *cobra.Command, dir string) {
	unsaved, err := findUnsaved(cmd, dir)
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the passwords of any backup targets are lost with the cluster, and backups cannot be read "+
			"without them. While the cluster runs, `%s backup target password NAME` prints one\n", console.Self(cmd))
	}
	for _, name := range unsaved.Targets {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the password of backup target %[1]s is lost with the cluster, and you have not confirmed that "+
			"it is saved (`%[2]s keys confirm`). The backups cannot be read without it: `%[2]s backup target password %[3]s` prints it\n",
			name, console.Self(cmd), shell.Quote(name))
	}
}

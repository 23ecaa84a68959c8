package machinecmd

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/durable"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
)

// exportKubernetesKeys writes the Secrets that cannot be created again to a new file. It replaces no file, because that may have the only
// copy of an earlier cluster's passphrase.
func exportKubernetesKeys(cmd *cobra.Command, client kubectl.Client, args []string) error {
	path := args[0]
	if _, err := os.Lstat(path); err == nil || path == "-" {
		return fault.New(fault.Exists, "%s is not a new file: use another name, because an earlier export may have other keys", path)
	}
	export, err := client.ReadKeys(cmd.Context())
	if err != nil {
		return err
	}
	secrets := plural.Count(len(export.Secrets), "Secret")
	if console.IsDryRun(cmd) {
		fmt.Fprintf(cmd.ErrOrStderr(), "~ write %s to %s\nnothing was done\n", secrets, path)
		return nil
	}
	content, err := export.Manifest()
	if err == nil {
		err = durable.WriteFile(pathid.Resolve(path), content, 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the keys to %s: %w", path, err)
	}
	if err := client.MarkExported(cmd.Context(), export); err != nil {
		return fmt.Errorf("wrote %s, but cannot end the reminder: %w", path, err)
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "wrote %s to %s. Store it outside of the cluster; `kubectl apply -f %s` restores them\n",
		secrets, path, shell.Quote(path))
	return nil
}

package volumecmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

func snapshotRestore() *cobra.Command {
	var path, into string
	cmd := &cobra.Command{
		Use: "restore SNAPSHOT --path PATH --into DIRECTORY", Short: "Copy a file or directory out of a snapshot",
		Long: "The copy keeps owners, modes, times, links and extended attributes, and overwrites nothing. If DIRECTORY is new, only root " +
			"can enter it, because the file's own parents no longer protect it. `holdfast volume rollback` returns a whole volume to a snapshot.",
		Example: "  holdfast volume snapshot restore monday --path docs/tax.pdf --into /tmp/found",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: completeSnapshots,
		RunE: func(cmd *cobra.Command, args []string) error {
			if path == "" || into == "" {
				return fault.New(fault.Invalid, "name a file or directory with --path, and its destination with --into. For the whole "+
					"volume, use `%[1]s volume rollback` or `%[1]s volume clone --from-snapshot`", console.Self(cmd))
			}
			dir, err := pathid.Abs(into)
			if err != nil {
				return err
			}
			request := backupapi.SnapshotRequest{Path: []byte(path), Into: []byte(dir), DryRun: console.IsDryRun(cmd)}
			err = connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				s, err := volumeops.FindSnapshot(ctx, c, driver, args[0])
				request.Snapshot = s.ID
				return err
			})
			if err != nil {
				return err
			}
			result, err := connect.StreamSupervisor(cmd, backupapi.RestoreFromSnapshot, request)
			if err != nil {
				return err
			}
			return console.Emit(cmd, map[string]string{"path": result}, nil, func(w io.Writer) {
				if request.DryRun {
					fmt.Fprintf(w, "+ %s (dry run: nothing was restored)\n", result)
				} else {
					fmt.Fprintln(w, "restored", result)
				}
			})
		},
	}
	cmd.Flags().StringVar(&path, "path", "", "`PATH` in the volume, from its root")
	cmd.Flags().StringVar(&into, "into", "", "`DIRECTORY` on this machine")
	console.AddDryRunFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

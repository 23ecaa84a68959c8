package bucketcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/cli/backupcmd"
)

func bucketProtect() *cobra.Command {
	request := backupapi.ProtectRequest{Type: backup.TypeBucket}
	cmd := &cobra.Command{
		Use: "protect NAME", Short: "Back up a bucket on a schedule", Args: cobra.ExactArgs(1),
		Long: "The rules are those of `holdfast volume protect`. A backup has the current version of each object, the bucket's settings, " +
			"and its owner with the keys. Older versions of objects are left out.",
		Example: "  holdfast bucket protect holidays --backups daily=30,monthly=12 --to usb",
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Volume = args[0]
			if err := backupcmd.ReadProtectFlags(cmd, &request); err != nil {
				return err
			}
			if request.Backups != nil && !request.Backups.IsZero() {
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", backup.BucketLimits)
			}
			return backupcmd.Protect(cmd, request)
		},
	}
	backupcmd.AddProtectFlags(cmd, &request)
	return cmd
}

package volumecmd

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/cli/backupcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func volumeProtect() *cobra.Command {
	var request backupapi.ProtectRequest
	cmd := &cobra.Command{
		Use: "protect NAME", Short: "Take snapshots and backups of a volume on a schedule",
		Long: "A rule keeps one snapshot or backup for each of the last N hours, days, weeks, months and years; for snapshots also " +
			"quarters of an hour. Its shortest period is also the " +
			"schedule: daily=7,weekly=4 runs once a day, and keeps the last 7 days and the last 4 weeks. The first run starts at once," +
			" unless the current period has a backup already.\n\n" +
			"Only what the schedule has created expires. If a rule keeps less, the command shows what it will delete, and needs a " +
			"confirmation. \"none\" stops the schedule and deletes nothing. Without flags, the command shows the volume's rules. " +
			"What a command does not name stays as it is.\n\n" +
			"--before and --after run as root on this machine, around the snapshot of each backup. If one fails, the backup fails. They " +
			"are not stored in backups.",
		Example: "  holdfast volume protect data --snapshots hourly=24,daily=7,weekly=4 --backups daily=30,monthly=12 --to usb\n" +
			"  holdfast volume protect data --at 02:30 --exclude /cache --exclude '*.tmp' --bandwidth-limit 5MiB/s\n" +
			"  holdfast volume protect db --before 'pg_dumpall -U postgres -f /mnt/db/dump.sql'\n" +
			"  holdfast volume protect data --snapshots quarter-hourly=8,daily=7 --mirror standby\n" +
			"  holdfast volume protect data --backups none",
		Args: cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if request.Type, err = connect.TypeFlag(cmd); err != nil {
				return err
			}
			if err := backupcmd.ReadProtectFlags(cmd, &request); err != nil {
				return err
			}
			request.Volume = args[0]
			return protectAndMirror(cmd, request)
		},
	}
	flags := cmd.Flags()
	flags.String("snapshots", "", "`RULE` for snapshots, such as hourly=24,daily=7, or none")
	flags.String("mirror", "", "keep a standby copy at `PEER`, on the schedule of the snapshots or else hourly; none stops that")
	flags.String("before", "", "shell `COMMAND` that runs before the snapshot of each backup; \"\" removes it")
	flags.String("after", "", "shell `COMMAND` that runs after that snapshot, also after a failure; \"\" removes it")
	backupcmd.AddProtectFlags(cmd, &request)
	return cmd
}

// protectAndMirror checks the mirror first, so that a mistake in it changes no rule.
func protectAndMirror(cmd *cobra.Command, request backupapi.ProtectRequest) error {
	mirror := mirrorapi.VolumeRequest{Volume: request.Volume, Driver: backup.DriverOf(request.Type), DryRun: true}
	mirror.Peer, _ = cmd.Flags().GetString("mirror")
	if !cmd.Flags().Changed("mirror") {
		return backupcmd.Protect(cmd, request)
	}
	if _, err := connect.CallSupervisor(cmd, mirrorapi.Protect, mirror); err != nil {
		return err
	}
	if err := backupcmd.Protect(cmd, request); err != nil {
		return err
	}
	mirror.DryRun = request.DryRun
	return backupcmd.ProtectWithMirror(cmd, mirror)
}

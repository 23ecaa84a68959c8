package volumecmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/mirror/mirrorapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/cli/backupcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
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
			"  holdfast volume protect data --snapshots quarter-hourly=8,daily=7 --mirror office\n" +
			"  holdfast volume protect data --backups none",
		Args: cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if request.Type, err = connect.TypeFlag(cmd); err != nil {
				return err
			}
			for flag, into := range map[string]**retention.Rule{"snapshots": &request.Snapshots, "backups": &request.Backups} {
				if text, _ := cmd.Flags().GetString(flag); cmd.Flags().Changed(flag) {
					rule, err := retention.Parse(text)
					if err != nil {
						return fmt.Errorf("--%s: %w", flag, err)
					}
					*into = &rule
				}
			}
			if err := readBackupOptions(cmd, &request); err != nil {
				return err
			}
			request.Volume = args[0]
			return protectAndMirror(cmd, request)
		},
	}
	flags := cmd.Flags()
	flags.String("snapshots", "", "`RULE` for snapshots, such as hourly=24,daily=7, or none")
	flags.String("backups", "", "`RULE` for backups, such as daily=30,monthly=12, or none")
	flags.StringVar(&request.Target, "to", "", "`TARGET` of the backups (default: the only one)")
	flags.String("mirror", "", "keep a standby copy at `PEER`, on the schedule of the snapshots or else hourly; none stops that")
	addBackupOptions(cmd)
	flags.BoolVar(&request.DryRun, "dry-run", false, "only show the rules that the volume would have, and what they would delete")
	flags.Bool("yes", false, "confirm a rule that keeps less than the present one")
	console.AddOutputFlag(cmd)
	return cmd
}

// protectAndMirror checks the mirror first, so that a mistake in it changes no rule.
func protectAndMirror(cmd *cobra.Command, request backupapi.ProtectRequest) error {
	mirror := mirrorapi.VolumeRequest{Volume: request.Volume, Driver: backup.DriverOf(request.Type), DryRun: true}
	mirror.Peer, _ = cmd.Flags().GetString("mirror")
	if !cmd.Flags().Changed("mirror") {
		return protectVolume(cmd, request)
	}
	if _, err := connect.CallSupervisor(cmd, mirrorapi.Protect, mirror); err != nil {
		return err
	}
	if err := protectVolume(cmd, request); err != nil {
		return err
	}
	mirror.DryRun = request.DryRun
	return backupcmd.ProtectWithMirror(cmd, mirror)
}

func protectVolume(cmd *cobra.Command, request backupapi.ProtectRequest) error {
	changes := request.HasRules() || request.HasOptions()
	request.DryRun = request.DryRun || !changes
	if request.ChangesExpiry() && !request.DryRun {
		rows, err := connect.CallSupervisor(cmd, backupapi.Protect, request.Preview())
		if err != nil {
			return err
		}
		if err := confirmEarlyExpiry(cmd, rows[0]); err != nil {
			return err
		}
	}
	rows, err := connect.CallSupervisor(cmd, backupapi.Protect, request)
	if err != nil {
		return err
	}
	err = backupcmd.EmitProtected(cmd, rows)
	if changes && request.DryRun {
		if rows[0].Surplus != nil && !warnOfEarlyExpiry(cmd.ErrOrStderr(), *rows[0].Surplus) { // the first row has the rules
			warnOfSurplus(cmd.ErrOrStderr(), rows[0])
		}
		fmt.Fprintln(cmd.ErrOrStderr(), "dry run: nothing was changed")
	} else if changes {
		fmt.Fprintf(cmd.ErrOrStderr(), "next: %s backup status\n", console.Self(cmd))
	}
	return err
}

// confirmEarlyExpiry returns an error if the rules may keep less than the present ones, and the user has not agreed.
func confirmEarlyExpiry(cmd *cobra.Command, preview statusapi.Protected) error {
	if preview.Surplus == nil || preview.Surplus.Early == nil {
		return fault.New(fault.Unsupported, "the supervisor is older than this program: run `holdfastd restart`")
	}
	agreed, _ := cmd.Flags().GetBool("yes")
	if !warnOfEarlyExpiry(cmd.ErrOrStderr(), *preview.Surplus) || agreed || console.AgreesToPreview(cmd) {
		return nil
	}
	return fault.New(fault.Precondition, "the rules were not changed, because the new ones may keep less: to confirm that, add --yes")
}

// warnOfEarlyExpiry reports whether the rules may keep less than the present ones.
func warnOfEarlyExpiry(w io.Writer, s statusapi.Surplus) bool {
	warnings := backupapi.EarlyWarnings(s, time.Now())
	for _, line := range warnings {
		fmt.Fprintln(w, "warning:", line)
	}
	return len(warnings) > 0
}

// warnOfSurplus describes the next run.
func warnOfSurplus(w io.Writer, p statusapi.Protected) {
	if n := p.Surplus.Snapshots; n > 0 {
		fmt.Fprintf(w, "warning: the rule would delete %s, at once or with its next snapshot\n", plural.Count(n, "snapshot"))
	}
	if n := p.Surplus.Backups; n != nil && *n > 0 {
		condition := ""
		if p.AppendOnly {
			condition = ", unless it is still append-only"
		}
		fmt.Fprintf(w, "warning: the next backup would delete at least %s on target %s%s\n",
			plural.Count(*n, "older backup"), p.Target, condition)
	}
	if p.Surplus.BackupsError != "" {
		fmt.Fprintf(w, "warning: it is unknown how many backups would expire: %s\n", p.Surplus.BackupsError)
	}
}

func addBackupOptions(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.String("at", "", "local `TIME` of day at which backups start, such as 02:30, or none for midnight")
	flags.StringArray("exclude", nil, "leave a `PATH` out of the backups: /cache at the volume's root, *.tmp at any depth; can be "+
		`repeated, and replaces the earlier list; "" removes the list`)
	flags.String("bandwidth-limit", "", "send at most this `RATE` to the target, such as 5MiB/s, or none")
	flags.String("before", "", "shell `COMMAND` that runs before the snapshot of each backup; \"\" removes it")
	flags.String("after", "", "shell `COMMAND` that runs after that snapshot, also after a failure; \"\" removes it")
}

func readBackupOptions(cmd *cobra.Command, request *backupapi.ProtectRequest) (err error) {
	flags := cmd.Flags()
	changed := func(name string) *string {
		if text, _ := flags.GetString(name); flags.Changed(name) {
			return &text
		}
		return nil
	}
	request.Before, request.After = changed("before"), changed("after")
	if flags.Changed("exclude") {
		patterns, _ := flags.GetStringArray("exclude")
		request.Exclude = new(append([]string{}, slices.DeleteFunc(patterns, func(p string) bool { return p == "" })...))
		if err := (backup.Options{Exclude: *request.Exclude}).Check(retention.Rule{}); err != nil { // JSON would change bytes that are not UTF-8
			return err
		}
	}
	if text := changed("at"); text != nil {
		request.At = new(retention.TimeOfDay)
		if *text != "none" {
			if *request.At, err = retention.ParseTimeOfDay(*text); err != nil {
				return fmt.Errorf("--at: %w", err)
			}
		}
	}
	request.BandwidthLimit, err = backupcmd.ReadBandwidthLimit(cmd)
	return err
}

// Package backupcmd has `holdfast backup` and `mirror`.
package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// BackupCommand returns `holdfast backup`.
func BackupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "Back up volumes and buckets to a disk, S3, SFTP or a REST server, and restore them",
		Long: "restic stores the backups, encrypted and deduplicated, and can read them without Holdfast. Add a target, and then give each " +
			"volume a schedule with `holdfast volume protect`, and each bucket with `holdfast bucket protect`. VOLUME can also be a bucket.",
	}
	cmd.AddCommand(backupTargetCommand(), backupRun(), backupStatus(), backupList(), backupFiles(), backupFind(),
		connect.WithKeyExport(backupRestore()), backupTest(), backupDelete())
	return cmd
}

func addTypeFlag(cmd *cobra.Command) {
	cmd.Flags().String("type", "", "rbd, cephfs or bucket, if several have the name")
	_ = cmd.RegisterFlagCompletionFunc("type", cobra.FixedCompletions(types(), cobra.ShellCompDirectiveNoFileComp))
}

func types() []string { return []string{backup.TypeRBD, backup.TypeCephFS, backup.TypeBucket} }

func typeFlag(cmd *cobra.Command) (string, error) {
	name, _ := cmd.Flags().GetString("type")
	if name != "" && !slices.Contains(types(), name) {
		return "", fault.New(fault.Invalid, "--type %q is not rbd, cephfs or bucket", name)
	}
	return name, nil
}

func backupRun() *cobra.Command {
	var request backupapi.RunRequest
	cmd := &cobra.Command{
		Use: "run [VOLUME]", Short: "Back up a volume or a bucket now, or all that have a rule for backups",
		Long: "The volume can stay in use, because the backup reads a snapshot. A backup that is made by this command never expires; " +
			"`holdfast backup delete` removes it.",
		Example: "  holdfast backup run data\n  holdfast backup run data --to usb",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if request.Type, err = typeFlag(cmd); err != nil {
				return err
			}
			request.Volume = console.FirstArg(args)
			saved, err := connect.StreamSupervisor(cmd, backupapi.Run, request)
			if len(saved) == 0 {
				return err
			}
			t := &console.Table{Header: []string{"ID", "VOLUME", "TARGET", "FILES", "UNCHANGED", "SIZE", "ADDED"}}
			for _, s := range saved {
				printBackupWarnings(cmd, s)
				t.Rows = append(t.Rows, []string{
					s.ShortID(), s.Volume.Name, s.Target, strconv.FormatInt(s.Files, 10), strconv.FormatInt(s.Unchanged, 10), s.Size.String(),
					s.Added.String(),
				})
			}
			if slices.ContainsFunc(saved, func(s backupapi.Saved) bool { return s.Volume.Type == backup.TypeBucket }) {
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", backup.BucketLimits)
			}
			return errors.Join(console.Emit(cmd, saved, t, nil), err)
		},
	}
	cmd.Flags().StringVar(&request.Target, "to", "", "`TARGET` of the backup (default: the one in the volume's rule, or the only one)")
	addTypeFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func printBackupWarnings(cmd *cobra.Command, s backupapi.Saved) {
	console.PrintWarningLines(cmd, s.AllWarnings(console.Self(cmd)))
	if s.ReadAll != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "note:", readAllNote(s.Volume.Name, s.Target, s.ReadAll))
	}
	if s.AppendOnly {
		fmt.Fprintln(cmd.ErrOrStderr(), "note:", appendOnlyNote(s.Target))
	}
}

func readAllNote(volume, target, reason string) string {
	return "the last backup of " + volume + " to " + target + " read all files: " + reason
}

func appendOnlyNote(target string) string {
	return "target " + target + " is append-only, so Holdfast expires no backup there: remove old ones on the server"
}

func backupList() *cobra.Command {
	var query backupapi.Query
	cmd := &cobra.Command{
		Use: "list [VOLUME]", Short: "List the backups on the targets",
		Long: "The list includes the backups of deleted volumes and of other clusters. Times are local. SIZE is the volume's size, and DATA " +
			"that of its files.",
		Example: "  holdfast backup list\n  holdfast backup list data --from usb",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if query.Type, err = typeFlag(cmd); err != nil {
				return err
			}
			query.Name = console.FirstArg(args)
			list, err := connect.StreamSupervisor(cmd, backupapi.List, query)
			if err != nil && len(list) == 0 {
				return err
			}
			t := &console.Table{Header: []string{"ID", "TIME", "VOLUME", "TYPE", "SIZE", "FILES", "DATA", "TARGET", "MADE", "CLUSTER"}, Wide: 1}
			for _, b := range list {
				made := map[bool]string{true: "on schedule", false: "by hand"}[b.Scheduled]
				if b.OtherCluster {
					made += ", in another cluster"
				}
				files, data := describeContent(b.Backup)
				t.Rows = append(t.Rows, []string{
					b.ShortID(), console.LocalTime(b.Time), b.Volume.Name, b.Volume.Type, b.Volume.Bytes.String(), files, data, b.Target, made,
					b.Volume.Cluster,
				})
			}
			return errors.Join(console.Emit(cmd, list, t, nil), err)
		},
	}
	cmd.Flags().StringVar(&query.Target, "from", "", "list only this `TARGET`")
	addTypeFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

// describeContent returns dashes for the backup of an older version.
func describeContent(b backup.Backup) (files, data string) {
	files, data = "-", "-"
	if b.FileCount != nil && b.FileBytes != nil {
		files, data = strconv.FormatInt(*b.FileCount, 10), b.FileBytes.String()
	}
	if b.Empty {
		data = "empty"
	}
	return files, data
}

func backupTest() *cobra.Command {
	var request backupapi.TestRequest
	cmd := &cobra.Command{
		Use: "test [TARGET]", Short: "Check a target's data, and restore sample files",
		Long: "The test checks the repository's structure and reads a random 5 % of its data. It then restores a few files of each " +
			"volume's newest backup, and compares them with the volume's snapshot. It also runs every week for each target that has a schedule.",
		Example: "  holdfast backup test usb\n  holdfast backup test usb --full",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: completeBackupTargets,
		RunE: func(cmd *cobra.Command, args []string) error {
			request.Target = console.FirstArg(args)
			tested, err := connect.StreamSupervisor(cmd, backupapi.Test, request)
			if err != nil {
				return err
			}
			return console.Emit(cmd, tested, nil, func(w io.Writer) { fmt.Fprintln(w, tested.Summary()) })
		},
	}
	cmd.Flags().BoolVar(&request.Full, "full", false, "read all data")
	cmd.Flags().BoolVar(&request.EachBackup, "each-backup", false, "like --full; after damage, read each backup and name those that "+
		"cannot be restored")
	console.AddOutputFlag(cmd)
	return cmd
}

func backupDelete() *cobra.Command {
	var query backupapi.Query
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "delete ID", Short: "Delete a backup, and free its space",
		Long:    "Other backups are not affected. Data that they share with this one stays.",
		Example: "  holdfast backup delete 5f2a91c0 --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			query.ID = args[0]
			found, err := connect.StreamSupervisor(cmd, backupapi.List, query)
			if len(found) != 1 || query.ID == "" {
				return cmp.Or(err, fault.New(fault.NotFound, "%d backups have an ID that starts with %q: `%s backup list` shows the IDs",
					len(found), query.ID, console.Self(cmd)))
			}
			b := found[0]
			it := console.DestroyTarget{
				What:       fmt.Sprintf("the backup of %s %q from %s", backup.Noun(b.Volume.Type), b.Volume.Name, console.LocalTime(b.Time)),
				PromptText: b.ShortID(), Token: console.TokenOf([]string{b.ID}),
			}
			if dryRun {
				fmt.Fprintf(cmd.ErrOrStderr(), "- backup %s on target %s (dry run: nothing was deleted)\n", b.ShortID(), b.Target)
				it.PrintNextStep(cmd)
				return nil
			}
			if err := consent.Confirm(cmd, it); err != nil {
				return err
			}
			query.ID, query.Target = b.ID, b.Target
			if _, err = connect.StreamSupervisor(cmd, backupapi.Delete, query); err == nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "backup %s was deleted\n", b.ShortID())
			}
			return err
		},
	}
	cmd.Flags().StringVar(&query.Target, "from", "", "search only this `TARGET`")
	cmd.Flags().StringVar(&consent.Token, "token", "", console.TokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be deleted, and print the confirmation token")
	return cmd
}

// ReadBandwidthLimit returns nil without the flag, and zero for no limit.
func ReadBandwidthLimit(cmd *cobra.Command) (limit *storage.Bytes, err error) {
	if text, _ := cmd.Flags().GetString("bandwidth-limit"); cmd.Flags().Changed("bandwidth-limit") {
		limit = new(storage.Bytes)
		if text != "none" {
			*limit, err = console.ParseRate(text)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("--bandwidth-limit: %w", err)
	}
	return limit, nil
}

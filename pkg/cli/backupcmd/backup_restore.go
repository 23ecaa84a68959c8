package backupcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/sharecmd"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

type restoreOptions struct {
	backupapi.RestoreRequest

	all, shares bool
	at, size    string
}

func backupRestore() *cobra.Command {
	var o restoreOptions
	cmd := &cobra.Command{
		Use: "restore [VOLUME]", Short: "Restore a volume, a bucket, a single path, or everything",
		Long: "A restore overwrites nothing. It creates a new volume with the type, size, file system and parameters of the backup, or " +
			"with --path writes into a directory. A volume that is restored under its own name also gets its schedule back. If the restore " +
			"fails or is interrupted, the incomplete volume is removed.\n\n" +
			"If the newest backup has no files although an older one has, or if several clusters have backups of the volume and the newest " +
			"is not this cluster's, the command fails and names two backups: choose one with --id.\n\n" +
			"A bucket comes back with its owner and the old keys. --path without --into adds missing objects to the bucket.\n\n" +
			"--all restores the newest backup of every volume and bucket that does not exist, even if it was deleted on purpose. If it " +
			"cannot restore one, it restores the others and then fails.",
		Example: "  holdfast backup restore data --as data-old --at 2027-01-05\n" +
			"  holdfast backup restore data --path docs/tax.pdf --into /tmp/found\n  holdfast backup restore --all",
		Args: cobra.MaximumNArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.complete(cmd, console.FirstArg(args)); err != nil {
				return err
			}
			o.SkipExisting = o.shares
			results, err := connect.StreamSupervisor(cmd, backupapi.Restore, o.RestoreRequest)
			if len(results) == 0 {
				return err
			}
			unprinted := console.Emit(cmd, results, nil, func(w io.Writer) { printRestored(cmd, w, results, o.DryRun) })
			return errors.Join(unprinted, err, restoreShares(cmd, results, o.shares))
		},
	}
	flags := cmd.Flags()
	flags.BoolVar(&o.all, "all", false, "restore every volume and bucket that does not exist")
	flags.BoolVar(&o.shares, "shares", false, "also restore the volumes' SMB and NFS shares, with their users and groups but no passwords")
	flags.StringVar(&o.As, "as", "", "`NAME` of the new volume (default: the name in the backup)")
	flags.StringVar(&o.at, "at", "", `use the last backup at or before this local `+"`TIME`"+`: 2027-01-05 or "2027-01-05 14:30"`)
	flags.StringVar(&o.ID, "id", "", "use the backup with this `ID` in \"holdfast backup list\"")
	flags.StringVar(&o.Target, "from", "", "use only this `TARGET`")
	flags.StringVar(&o.Cluster, "cluster", "", "use only the backups that the cluster with this `ID` has taken")
	flags.StringVar(&o.Path, "path", "", "restore only this file or directory; the `PATH` starts at the volume's root")
	flags.StringVar(&o.Into, "into", "", "`DIRECTORY` for --path")
	flags.StringVar(&o.size, "size", "", "size of the new volume (default: the size in the backup)")
	flags.StringToStringVar(&o.Parameters, "parameter", nil, "replace a StorageClass parameter of the backup, NAME=VALUE; can be repeated")
	flags.StringVar(&o.Owner, "owner", "", "give a bucket to this existing `USER`")
	flags.BoolVar(&o.NewKeys, "new-keys", false, "restore a bucket's owner without its old keys")
	flags.BoolVar(&o.BucketRules, "bucket-rules", false, "also restore a bucket's public policy, lifecycle rules and default retention")
	flags.BoolVar(&o.DryRun, "dry-run", false, "only show which backups would be restored, and check that they have the path")
	sharecmd.AddDisableServersFlag(cmd)
	addTypeFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *restoreOptions) complete(cmd *cobra.Command, volume string) (err error) {
	o.Name = volume
	switch {
	case o.all == (volume != ""):
		return fault.New(fault.Invalid, "name one volume, or use --all")
	case o.all && o.As+o.Path+o.ID+o.size != "":
		return fault.New(fault.Invalid, "--as, --path, --id and --size apply to one volume, not to --all")
	case o.shares && o.As+o.Path != "":
		return fault.New(fault.Invalid, "--shares applies to whole volumes under their own names, not to --as or --path")
	case o.Path == "" && o.Into != "":
		return fault.New(fault.Invalid, "--into needs --path")
	case o.Into != "" && o.As+o.size != "":
		return fault.New(fault.Invalid, "--into creates no volume, so --as and --size do not apply")
	}
	if o.Type, err = typeFlag(cmd); err != nil {
		return err
	}
	if o.at != "" {
		if o.At, err = parseLatestTime(o.at, time.Local); err != nil {
			return err
		}
	}
	if o.size != "" {
		if o.Bytes, err = console.ParseBytes(o.size); err != nil {
			return fmt.Errorf("--size: %w", err)
		}
	}
	if o.Into != "" {
		o.Into, err = pathid.Abs(o.Into)
		o.PathBytes, o.IntoBytes = []byte(o.Path), []byte(o.Into)
	}
	return err
}

// parseLatestTime returns the last moment of a day, minute or second.
func parseLatestTime(text string, zone *time.Location) (time.Time, error) {
	if day, err := time.ParseInLocation(time.DateOnly, text, zone); err == nil {
		return day.AddDate(0, 0, 1).Add(-time.Nanosecond), nil
	}
	for layout, length := range map[string]time.Duration{
		"2006-01-02T15:04": time.Minute, "2006-01-02T15:04:05": time.Second, time.RFC3339: time.Second,
	} {
		if t, err := time.ParseInLocation(layout, strings.Replace(text, " ", "T", 1), zone); err == nil {
			return t.Add(length - time.Nanosecond), nil
		}
	}
	return time.Time{}, fault.New(fault.Invalid, `--at %q is not a time such as 2027-01-05 or "2027-01-05 14:30"`, text)
}

func printRestored(cmd *cobra.Command, w io.Writer, results []backupapi.Restored, dryRun bool) {
	for _, r := range results {
		from := fmt.Sprintf("backup %s of %s on %s", r.From.ShortID(), console.LocalTime(r.From.Time), r.From.Target)
		if r.From.OtherCluster {
			from += " (taken by another cluster)"
		}
		what := cmp.Or(r.Path, r.From.Volume.Type+" volume "+r.Volume)
		if b := r.Bucket; b != nil {
			what = describeRestoredBucket(r.Volume, *b, r.Skipped)
		}
		switch {
		case r.Skipped && r.Bucket != nil && len(r.Bucket.Rules) > 0 && dryRun:
			fmt.Fprintf(w, "+ the rules that %s lacks, from %s (dry run: nothing was restored)\n", what, from)
		case r.Skipped && r.Bucket != nil && len(r.Bucket.Rules) > 0:
			fmt.Fprintf(w, "%s has the rules of %s, except where it had its own\n", what, from)
		case r.Skipped:
			fmt.Fprintf(w, "%s exists, and was left unchanged\n", what)
		case dryRun:
			fmt.Fprintf(w, "+ %s from %s (dry run: nothing was restored)\n", what, from)
		default:
			fmt.Fprintf(w, "restored %s from %s\n", what, from)
		}
		if s := r.Schedule; s != nil {
			fmt.Fprintf(w, "  schedule: %s\n", describeSchedule(*s))
		}
		if r.Bucket != nil && dryRun {
			for _, name := range slices.Sorted(maps.Keys(r.Bucket.Rules)) {
				fmt.Fprintf(w, "  %s: %s\n", name, backup.Printable(strings.Join(strings.Fields(r.Bucket.Rules[name]), " ")))
			}
		}
		for _, warning := range r.Warnings {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: %s: %s\n", backup.Subject(r.From.Volume.Type, cmp.Or(r.Volume, r.From.Volume.Name)), warning)
		}
	}
	if r := results[0]; len(results) == 1 && r.Volume != "" && !r.Skipped && !dryRun && r.Bucket == nil {
		words := []string{r.Volume, "/mnt/" + r.Volume, "--type", r.From.Volume.Type}
		if r.From.Volume.Raw {
			words = append(words, "--block")
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume mount %s\n", console.Self(cmd), shell.Join(words...))
	}
}

func describeRestoredBucket(name string, b backupapi.RestoredBucket, isSkipped bool) string {
	text := "bucket " + name
	if isSkipped {
		return text
	}
	if b.Owner != "" {
		text += " of user " + backup.Printable(b.Owner)
	}
	text = plural.Count(int(b.Objects-b.Existing), "object") + " into " + text
	if b.Existing > 0 {
		text += fmt.Sprintf(" (%d more existed, and were left unchanged)", b.Existing)
	}
	return text
}

func describeSchedule(p statusapi.Protected) string {
	text := "backups " + p.Backups
	if p.Bucket == "" {
		text = "snapshots " + p.Snapshots + "; " + text
	}
	if p.Target != "" {
		text += " to " + p.Target
	}
	if p.Options != nil {
		text += "; " + describeOptions(*p.Options)
	}
	return text
}

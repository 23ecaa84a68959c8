package backupcmd

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup"
	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

// AddProtectFlags adds the flags that the backups of volumes and buckets share.
func AddProtectFlags(cmd *cobra.Command, request *backupapi.ProtectRequest) {
	flags := cmd.Flags()
	flags.String("backups", "", "`RULE` for backups, such as daily=30,monthly=12, or none")
	flags.StringVar(&request.Target, "to", "", "`TARGET` of the backups (default: the only one)")
	flags.String("at", "", "local `TIME` of day at which backups start, such as 02:30, or none for midnight")
	flags.StringArray("exclude", nil, "leave a `PATH` out of the backups: /cache at the root, *.tmp at any depth; can be "+
		`repeated, and replaces the earlier list; "" removes the list`)
	flags.String("bandwidth-limit", "", "send at most this `RATE` to the target, such as 5MiB/s, or none")
	flags.BoolVar(&request.DryRun, "dry-run", false, "only show the new rules, and what they would delete")
	flags.Bool("yes", false, "confirm a rule that keeps less than the present one")
	console.AddOutputFlag(cmd)
}

// ReadProtectFlags reads the rules and their options. The command need not have all flags.
func ReadProtectFlags(cmd *cobra.Command, request *backupapi.ProtectRequest) (err error) {
	flags := cmd.Flags()
	for flag, into := range map[string]**retention.Rule{"snapshots": &request.Snapshots, "backups": &request.Backups} {
		if text, _ := flags.GetString(flag); flags.Changed(flag) {
			rule, err := retention.Parse(text)
			if err != nil {
				return fmt.Errorf("--%s: %w", flag, err)
			}
			*into = &rule
		}
	}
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
	request.BandwidthLimit, err = ReadBandwidthLimit(cmd)
	return err
}

// Protect shows or changes the rules of a volume or a bucket.
func Protect(cmd *cobra.Command, request backupapi.ProtectRequest) error {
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
	err = EmitProtected(cmd, rows)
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

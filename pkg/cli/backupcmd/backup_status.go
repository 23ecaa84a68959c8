package backupcmd

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/backup/retention"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
)

func backupStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use: "status", Short: "Show each volume's schedule, last good backup and last test", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := connect.CallSupervisor(cmd, backupapi.Status, jsonrpc.None{})
			if err != nil {
				return err
			}
			if len(list) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "no volume of this cluster has a schedule or has been backed up\n"+
					"next: `%s volume protect --help` for a schedule, or `%[1]s backup list` for earlier backups\n", console.Self(cmd))
			}
			return EmitProtected(cmd, list)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

// EmitProtected prints the protection of volumes.
func EmitProtected(cmd *cobra.Command, list []statusapi.Protected) error {
	t := &console.Table{Header: []string{"VOLUME", "TYPE", "SNAPSHOTS", "LAST SNAPSHOT", "BACKUPS", "TARGET", "LAST BACKUP", "LAST TEST",
		"STATE"}}
	var problems []string
	for _, p := range list {
		t.Rows = append(t.Rows, []string{
			p.Volume, p.Type, p.Snapshots, agoOrNever(p.LastSnapshot), p.Backups, console.OrDash(p.Target), agoOrNever(p.LastBackup),
			agoOrNever(p.LastTest), protectedState(p),
		})
		for _, problem := range [][2]string{
			{"snapshot of " + p.Volume, p.SnapshotError}, {"backup of " + p.Volume + " to " + p.Target, p.Error},
			{"test of " + p.Target, p.TestError}, {"last backup of " + p.Volume + " to " + p.Target, p.Warning},
		} {
			if line := problem[0] + ": " + problem[1]; problem[1] != "" && !slices.Contains(problems, line) {
				problems = append(problems, line)
			}
		}
	}
	err := console.Emit(cmd, list, t, nil)
	var notes []string
	for _, p := range list {
		if p.Options != nil {
			notes = append(notes, "backups of "+p.Volume+": "+describeOptions(*p.Options))
		}
		if p.Paused {
			notes = append(notes, "the scheduled snapshots of "+p.Volume+" pause while it is a standby copy")
		}
		if p.ReadAll != "" {
			notes = append(notes, readAllNote(p.Volume, p.Target, p.ReadAll))
		}
		if p.CommandsLost {
			problems = append(problems, fmt.Sprintf("the backups of %s have lost their commands: set them with `%s volume protect %s --before "+
				"COMMAND --after COMMAND`, or pass '' for both", p.Volume, console.Self(cmd), shell.Quote(p.Volume)))
		}
		if note := appendOnlyNote(p.Target); p.AppendOnly && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	for _, line := range notes {
		fmt.Fprintln(cmd.ErrOrStderr(), line)
	}
	for _, line := range problems {
		fmt.Fprintln(cmd.ErrOrStderr(), "!", line)
	}
	return err
}

func describeOptions(o statusapi.BackupOptions) string {
	var parts []string
	add := func(applies bool, format string, value any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, value))
		}
	}
	add(o.At != "", "at %s", o.At+" UTC"+o.UTCOffset)
	add(len(o.Exclude) > 0, "without %s", shell.Join(o.Exclude...))
	add(o.BandwidthLimit > 0, "at most %s/s", storage.Bytes(o.BandwidthLimit))
	add(o.CommandsOn != "", "with commands on %s", o.CommandsOn)
	add(o.Before != "", "before the snapshot: %s", shell.Quote(o.Before))
	add(o.After != "", "after the snapshot: %s", shell.Quote(o.After))
	return strings.Join(parts, "; ")
}

func agoOrNever(t time.Time) string {
	switch now := time.Now(); {
	case t.IsZero():
		return "never"
	case retention.InFuture(t, now):
		return console.LocalTime(t)
	default:
		return plural.Ago(t, now)
	}
}

func protectedState(p statusapi.Protected) string {
	var states []string
	add := func(applies bool, text string) {
		if applies {
			states = append(states, text)
		}
	}
	add(p.Error != "", "backup failed")
	add(p.Late, "late")
	add(p.CommandsLost, "commands lost")
	add(p.Emptied, "no files")
	add(p.TestError != "", "test failed")
	add(p.SnapshotError != "", "snapshot failed")
	add(p.RunningOn != "", "running on "+p.RunningOn)
	add(len(states) == 0 && !p.EarlierBackup.IsZero(), "only earlier backups, the last "+agoOrNever(p.EarlierBackup))
	add(len(states) == 0 && p.Target != "" && p.LastBackup.IsZero(), "no backup yet")
	add(len(states) == 0 && p.Target == "", "no backups")
	add(len(states) == 0, "ok")
	return strings.Join(states, ", ")
}

// maxProtectedLines limits the backups in `holdfast status`.
const maxProtectedLines = 10

// PrintBackups prints the backups' part of the status.
func PrintBackups(w io.Writer, s *statusapi.Status) {
	list := slices.DeleteFunc(slices.Clone(s.Protected), func(p statusapi.Protected) bool { return p.Target == "" })
	slices.SortStableFunc(list, func(a, b statusapi.Protected) int { return a.LastBackup.Compare(b.LastBackup) })
	label := "backups:"
	for _, p := range list[:min(len(list), maxProtectedLines)] {
		if p.Bucket != "" {
			p.Volume = "bucket " + p.Volume
		}
		fmt.Fprintf(w, "%-9s %s to %s: %s; last backup %s, last test %s\n",
			label, p.Volume, p.Target, protectedState(p), agoOrNever(p.LastBackup), agoOrNever(p.LastTest))
		label = ""
	}
	if more := len(list) - maxProtectedLines; more > 0 {
		fmt.Fprintf(w, "          and %d with newer backups: see `holdfast backup status`\n", more)
	}
	if s.S3 != nil && len(s.S3.WithoutBackup) > 0 {
		fmt.Fprintf(w, "%-9s no backup of %s: %s; see `holdfast bucket protect --help`\n", label,
			plural.Count(len(s.S3.WithoutBackup), "bucket"), plural.List(s.S3.WithoutBackup, maxProtectedLines))
	}
}

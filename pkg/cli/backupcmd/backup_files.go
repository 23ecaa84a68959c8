package backupcmd

import (
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// filesOptions choose the backups whose files are listed.
type filesOptions struct {
	backupapi.FilesRequest

	at string
}

func (o *filesOptions) addFlags(cmd *cobra.Command, atUsage string) {
	flags := cmd.Flags()
	flags.StringVar(&o.at, "at", "", atUsage+" at or before this local `TIME`"+`: 2027-01-05 or "2027-01-05 14:30"`)
	flags.StringVar(&o.ID, "id", "", "use the backup with this `ID` in \"holdfast backup list\"")
	flags.StringVar(&o.Target, "from", "", "use only this `TARGET`")
	addTypeFlag(cmd)
	console.AddOutputFlag(cmd)
}

func (o *filesOptions) complete(cmd *cobra.Command, args []string) (err error) {
	if o.Name, o.Path = args[0], []byte(console.FirstArg(args[1:])); o.Name == "" {
		return fault.New(fault.Invalid, "name a volume: `%s backup list` shows those that have backups", console.Self(cmd))
	}
	if o.Type, err = typeFlag(cmd); err == nil && o.at != "" {
		o.At, err = parseLatestTime(o.at, time.Local)
	}
	return err
}

// describeFile returns a file's path, with a slash after a directory, and its size.
func describeFile(f backupapi.File) (name, size string) {
	switch f.Type {
	case "file":
		return f.Path, f.Size.String()
	case "dir":
		return f.Path + "/", "-"
	}
	return f.Path, "-"
}

func backupFiles() *cobra.Command {
	var o filesOptions
	cmd := &cobra.Command{
		Use: "files VOLUME [PATH]", Short: "List a directory of a backup",
		Long: "The command lists the volume's newest backup, unless --at or --id chooses another. PATH starts at the volume's root. Bytes " +
			`that are not UTF-8 are shown as \xNN, and can be typed that way.`,
		Example: "  holdfast backup files data\n  holdfast backup files data docs --at 2027-01-05",
		Args:    cobra.RangeArgs(1, 2), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.complete(cmd, args); err != nil {
				return err
			}
			files, err := connect.StreamSupervisor(cmd, backupapi.Files, o.FilesRequest)
			if files == nil {
				return err
			}
			t := &console.Table{Header: []string{"PATH", "SIZE", "MODIFIED", "MODE", "OWNER"}}
			for _, f := range files {
				name, size := describeFile(f)
				t.Rows = append(t.Rows, []string{name, size, console.LocalTime(f.Modified), f.Mode, fmt.Sprintf("%d:%d", f.UID, f.GID)})
			}
			if len(files) == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "the directory is empty")
			} else {
				fmt.Fprintf(cmd.ErrOrStderr(), "backup %.8s of %s on %s\n", files[0].Backup, console.LocalTime(files[0].BackupTime), files[0].Target)
			}
			return errors.Join(console.Emit(cmd, files, t, nil), err)
		},
	}
	o.addFlags(cmd, "use the last backup")
	return cmd
}

func backupFind() *cobra.Command {
	var o filesOptions
	cmd := &cobra.Command{
		Use: "find VOLUME PATTERN", Short: "Find the backups that have a file",
		Long: "PATTERN is a name or a path, in which *, ? and [] match within a name. It matches at any depth, unless it starts with a " +
			"slash. Case is ignored. The newest backups come first. The command fails if no backup has a match.",
		Example: "  holdfast backup find data tax.pdf\n  holdfast backup find data '/docs/*.odt'",
		Args:    cobra.ExactArgs(2), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.complete(cmd, args); err != nil {
				return err
			}
			if strings.Trim(path.Clean(args[1]), "/.") == "" {
				return fault.New(fault.Invalid, "name a file, such as tax.pdf or '*.pdf'")
			}
			files, err := connect.StreamSupervisor(cmd, backupapi.Find, o.FilesRequest)
			if len(files) == 0 && err == nil {
				err = fault.New(fault.NotFound, "no backup of %s has %q: for a part of a name, use wildcards, as in '*tax*'", o.Name, args[1])
			}
			if len(files) == 0 {
				return err
			}
			t := &console.Table{Header: []string{"BACKUP", "TIME", "TARGET", "PATH", "SIZE", "MODIFIED"}}
			for _, f := range files {
				name, size := describeFile(f)
				t.Rows = append(t.Rows, []string{fmt.Sprintf("%.8s", f.Backup), console.LocalTime(f.BackupTime), f.Target, name, size,
					console.LocalTime(f.Modified)})
			}
			err = errors.Join(console.Emit(cmd, files, t, nil), err)
			fmt.Fprintf(cmd.ErrOrStderr(), "next: %s backup restore %s --into DIRECTORY\n", console.Self(cmd),
				shell.Join(o.Name, "--id", t.Rows[0][0], "--path", files[0].Path))
			return err
		},
	}
	o.addFlags(cmd, "search only the backups")
	return cmd
}

package backupcmd

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/backup/backupapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/userfile"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func backupTargetCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "target", Short: "Add, list and remove the places where backups are stored"}
	cmd.AddCommand(backupTargetAdd(), backupTargetList(), backupTargetPassword(), backupTargetRemove())
	return cmd
}

func completeBackupTargets(cmd *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
	if len(args) == 0 {
		list, _ := connect.CallSupervisor(cmd, backupapi.Targets, jsonrpc.None{})
		for _, t := range list {
			names = append(names, t.Name)
		}
	}
	return names, cobra.ShellCompDirectiveNoFileComp
}

type targetOptions struct {
	backupapi.AddRequest

	passwordFile, envFile, caFile string
}

func backupTargetAdd() *cobra.Command {
	var o targetOptions
	cmd := &cobra.Command{
		Use: "add NAME LOCATION", Short: "Add a directory, an S3 bucket, an SFTP server or a REST server as a target",
		Long: "LOCATION is a directory, s3:https://HOST/BUCKET, sftp:USER@HOST:DIRECTORY, or rest:https://HOST/PATH for restic's REST " +
			"server. If it has no repository yet, the command creates " +
			"one and prints its password. Keep the password away from this machine: the backups cannot be read without it. For an " +
			"existing repository, use --password-file.\n\n" +
			"The keys for S3 come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and the login for a REST server from " +
			"RESTIC_REST_USERNAME and RESTIC_REST_PASSWORD: in the environment, or in --env-file. SFTP uses the SSH key and the known " +
			"hosts of root. Repeat the command to change a target's keys or location.",
		Example: "  holdfast backup target add usb /mnt/usb/holdfast\n" +
			"  holdfast backup target add cloud s3:https://s3.example.com/backups --env-file s3.env\n" +
			"  holdfast backup target add usb /mnt/usb/holdfast --password-file password.txt",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.complete(cmd, args[0], args[1]); err != nil {
				return err
			}
			added, err := connect.StreamSupervisor(cmd, backupapi.AddTarget, o.AddRequest)
			if err != nil {
				return err
			}
			err = console.Emit(cmd, added, nil, func(w io.Writer) {
				if added.Password != "" {
					printBackupSheet(w, added)
				}
			})
			printTargetAdded(cmd, added)
			return err
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.passwordFile, "password-file", "", "`FILE` with the repository's password, or - for standard input")
	flags.BoolVar(&o.Create, "create", false, "create a missing repository with the password from --password-file")
	flags.StringVar(&o.envFile, "env-file", "", "`FILE` with lines such as AWS_ACCESS_KEY_ID=..., for S3 or a REST server")
	flags.StringVar(&o.caFile, "cacert", "", "`FILE` with the certificate of the CA that has signed the server's certificate")
	flags.StringArrayVar(&o.Access.Options, "option", nil,
		"an extended option of restic, such as s3.storage-class=STANDARD_IA; can be repeated")
	flags.BoolVar(&o.Removable, "removable", false, "the disk is not always connected: backups wait for it, and are late after 14 days")
	flags.BoolVar(&o.SystemDisk, "system-disk", false, "accept a directory below /mnt or /media at which no other disk is mounted")
	flags.BoolVar(&o.ThisMachine, "this-machine", false, "only this machine can reach the target; always true for a directory")
	console.AddOutputFlag(cmd)
	return cmd
}

func (o *targetOptions) complete(cmd *cobra.Command, name, location string) (err error) {
	o.Name, o.Location = name, location
	if !strings.Contains(location, ":") && location != "" {
		if o.Location, err = pathid.Abs(location); err != nil {
			return err
		}
	}
	if o.passwordFile != "" {
		password, err := console.ReadSecret(cmd, "password", o.passwordFile)
		if err != nil {
			return err
		}
		o.Access.Password = strings.TrimSpace(password.Reveal()) // as restic reads its --password-file
	}
	if o.caFile != "" {
		data, err := userfile.ReadText(o.caFile)
		if err != nil || !x509.NewCertPool().AppendCertsFromPEM(data) {
			return fmt.Errorf("--cacert: %w", cmp.Or(err, fault.New(fault.Invalid, "%s has no certificate in PEM format", o.caFile)))
		}
		o.Access.CACert = string(data)
	}
	scheme, _, _ := strings.Cut(location, ":")
	read := map[string]func(string) ([]string, error){"s3": s3Variables, "rest": restVariables}[scheme]
	if read == nil {
		return nil
	}
	variables := strings.Join(os.Environ(), "\n")
	if o.envFile != "" {
		data, err := userfile.ReadText(o.envFile)
		if err != nil {
			return fmt.Errorf("--env-file: %w", err)
		}
		variables = string(data)
	}
	if o.Access.Env, err = read(variables); err == nil && o.envFile != "" && len(o.Access.Env) == 0 {
		return fault.New(fault.Invalid, "%s lacks %s and %s", o.envFile, backupapi.RESTUser, backupapi.RESTPassword)
	}
	return err
}

// restVariables finds the login for a REST server in the text of an environment file or a shell script. A server may need none.
func restVariables(text string) (list []string, err error) {
	found := map[string]string{}
	quoted, comment := regexp.MustCompile(`^(?:"(.*?)"|'(.*?)')(?:\s+#.*)?$`), regexp.MustCompile(`\s#`)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(line), "export "), "=")
		if name = strings.TrimSpace(name); name != backupapi.RESTUser && name != backupapi.RESTPassword {
			continue
		}
		value = strings.TrimSpace(value)
		if match := quoted.FindStringSubmatch(value); match != nil {
			value = match[1] + match[2]
		} else if comment.MatchString(value) { // a shell ignores the comment, but systemd and Docker keep it in the value
			return nil, fault.New(fault.Invalid, "the value of %s may end in a comment: put the value into quotes", name)
		}
		found[name] = value
	}
	switch user, password := found[backupapi.RESTUser], found[backupapi.RESTPassword]; {
	case (user == "") != (password == ""):
		return nil, fault.New(fault.Invalid, "the login for a REST server needs both %s and %s", backupapi.RESTUser, backupapi.RESTPassword)
	case user != "":
		list = []string{backupapi.RESTUser + "=" + user, backupapi.RESTPassword + "=" + password}
	}
	return list, nil
}

// s3Variables finds the variables for S3 in the text of an environment file, a shell script or AWS' credentials file.
func s3Variables(text string) (list []string, err error) {
	found := map[string]string{}
	text = regexp.MustCompile(`(?m)^\s*[#;].*`).ReplaceAllString(text, "")
	assignment := regexp.MustCompile(`(?i)(?:^|\s)(AWS_ACCESS_KEY_ID|AWS_SECRET_ACCESS_KEY|AWS_DEFAULT_REGION) *= *["']?([^\s"'$][^\s"']*)`)
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		name, value := strings.ToUpper(match[1]), match[2]
		if old := found[name]; old != "" && old != value {
			return nil, fault.New(fault.Invalid, "%s has several values: use a file with the keys of one account", name)
		}
		found[name] = value
	}
	if found["AWS_ACCESS_KEY_ID"] == "" || found["AWS_SECRET_ACCESS_KEY"] == "" {
		return nil, fault.New(fault.Invalid, "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY: put them into a text file for "+
			"--env-file, or into the environment, which sudo does not pass on")
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		list = append(list, name+"="+found[name])
	}
	return list, nil
}

func printBackupSheet(w io.Writer, t backupapi.Added) {
	fmt.Fprintf(w, "Keep this sheet away from the cluster's machines. Without the password, the backups cannot be read.\n\n"+
		"  location   %s\n  password   %s\n\n"+
		"To restore everything on a new machine, put the password into a file, and run:\n\n"+
		"  holdfast up   # with --s3 if you had buckets\n"+
		"  holdfast backup target add %s %s --password-file FILE\n  holdfast backup restore --all\n\n"+
		"Without Holdfast: restic -r %[4]s snapshots\n\n", t.Location, t.Password, shell.Quote(t.Name), shell.Quote(t.Location))
}

func printTargetAdded(cmd *cobra.Command, added backupapi.Added) {
	out := cmd.ErrOrStderr()
	fmt.Fprintln(out, added.Summary())
	console.PrintWarningLines(cmd, added.Warnings)
	if added.Backups > 0 || added.Damaged {
		fmt.Fprintf(out, "next: %s backup list\n", console.Self(cmd))
	} else {
		fmt.Fprintf(out, "next: %s volume protect VOLUME --backups daily=30,monthly=12 --to %s\n", console.Self(cmd), shell.Quote(added.Name))
	}
}

func backupTargetList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the targets", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			list, err := connect.CallSupervisor(cmd, backupapi.Targets, jsonrpc.None{})
			if err != nil {
				return err
			}
			t := &console.Table{Header: []string{"NAME", "LOCATION", "MACHINE", "NOTE", "REPOSITORY"}, Wide: 1}
			for _, one := range list {
				note := "-"
				switch {
				case one.Repository == "":
					note = "incomplete: add it again"
				case one.Local:
					note = "stored in this cluster"
				case one.Removable:
					note = "removable"
				case one.AppendOnly:
					note = "append-only: nothing expires"
				}
				t.Rows = append(t.Rows, []string{one.Name, one.Location, cmp.Or(one.Machine, "any"), note, console.OrDash(one.Repository)})
			}
			return console.Emit(cmd, list, t, nil)
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func backupTargetPassword() *cobra.Command {
	cmd := &cobra.Command{
		Use: "password NAME", Short: "Print the sheet with a target's password again", Example: "  holdfast backup target password usb",
		Args: cobra.ExactArgs(1), ValidArgsFunction: completeBackupTargets,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := connect.CallSupervisor(cmd, backupapi.Password, args[0])
			if err != nil {
				return err
			}
			return console.Emit(cmd, map[string]string{"location": t.Location, "password": t.Password}, nil,
				func(w io.Writer) { printBackupSheet(w, t) })
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func backupTargetRemove() *cobra.Command {
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Remove a target and its password from the cluster",
		Long:    "The backups stay where they are, and can be read again only with the password.",
		Example: "  holdfast backup target remove usb --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: completeBackupTargets,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := connect.CallSupervisor(cmd, backupapi.Password, args[0])
			if err != nil {
				return err
			}
			it := console.DestroyTarget{
				What: "the cluster's copy of the password of target " + t.Name, PromptText: t.Name, Token: console.TokenOf([]string{t.Name,
					t.Repository}),
			}
			if dryRun {
				fmt.Fprintf(cmd.ErrOrStderr(), "- target %s; its backups stay in %s (dry run: nothing was removed)\n", t.Name, t.Location)
				it.PrintNextStep(cmd)
				return nil
			}
			if err := consent.Confirm(cmd, it); err != nil {
				return err
			}
			if _, err = connect.CallSupervisor(cmd, backupapi.RemoveTarget, t.Name); err == nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "target %s was removed; its backups stay in %s\n", t.Name, t.Location)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&consent.Token, "token", "", console.TokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be removed, and print the confirmation token")
	return cmd
}

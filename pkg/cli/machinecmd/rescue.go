package machinecmd

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// RescueCommand returns `holdfast rescue`.
func RescueCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "rescue",
		Short: "Recover the cluster after its data directory or most of its monitors were lost",
		Long: "Use this command if the system disk died, or if --data-dir was restored from a backup. The command searches this machine's " +
			"disks for OSDs, and shows what it found and what is lost. With the token, it rebuilds the monitors from the OSDs " +
			"and starts the cluster with its volumes, snapshots and buckets.\n\n" +
			"It changes no data on the disks, and refuses a running cluster. Outdated files move to a directory below --data-dir. " +
			"If the command is interrupted, repeat it.\n\n" +
			"On a member of a cluster of several machines, the command instead restores the quorum after most monitors were lost: this " +
			"machine's monitor becomes the only one.",
		Example: "  holdfast rescue --dry-run\n  holdfast rescue --keys /mnt/stick/holdfast.keys --token 3f9c2a71b0de",
		Args:    cobra.NoArgs,
		RunE:    runRescue,
	}
	flags := cmd.Flags()
	flags.StringArray("disk", nil, `a disk of the cluster to recover, in the same form as for "holdfast up --disk"; needed if this machine `+
		"has disks of several clusters; can be repeated")
	flags.String("keys", "", "`FILE` written by \"holdfast keys export\", for encrypted volumes and encrypted OSDs")
	flags.String("ceph-addr", "", "`IP` address for Ceph's daemons (default: the previous one if this machine has it, otherwise 127.0.0.1)")
	flags.String("port-base", "", "first `PORT` of the cluster, if --data-dir is empty (default: chosen automatically)")
	flags.String("token", "", console.TokenUsage)
	flags.Bool("dry-run", false, "only show what was found and what is lost, and print the confirmation token")
	console.AddOutputFlag(cmd)
	return cmd
}

func runRescue(cmd *cobra.Command, _ []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	if connect.MemberName(cmd) != "" {
		return rescueQuorum(cmd)
	}
	args := rescueArgs(cmd, dir)
	token, _ := cmd.Flags().GetString("token")
	found, err := surveyRescue(cmd, append(args, "--dry-run", "--token", token))
	if err != nil {
		return err
	}
	if err := console.Emit(cmd, found, nil, func(w io.Writer) { printRescue(w, found) }); err != nil {
		return err
	}
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
		fmt.Fprintf(cmd.ErrOrStderr(), "next: repeat the command with --token %s and without --dry-run\n", shell.Quote(found.Token))
		return nil
	}
	if !found.Restored {
		if err := confirmRescue(cmd, token, found.Token); err != nil {
			return err
		}
		show := console.NewProgress(cmd.ErrOrStderr())
		err := startSupervisor(cmd.Context(), append(args, "--token", found.Token), false, show.Event)
		show.Close()
		if cmd.Context().Err() != nil {
			return fmt.Errorf("interrupted; the rescue may continue in the background. Repeat the command to finish it: %w", cmd.Context().Err())
		}
		if err != nil {
			return err
		}
	}
	up := UpCommand() // do not pass on rescue's flags: they mean something else to `up`
	up.Flags().String("data-dir", dir, "")
	up.SetContext(cmd.Context())
	up.SetErr(cmd.ErrOrStderr())
	if err := runUp(up, nil); err != nil {
		return fmt.Errorf("the data directory is restored, but the cluster is not up; see `%s status`: %w", console.Self(cmd), err)
	}
	return nil
}

// rescueArgs returns the arguments for holdfastd, which performs the rescue.
func rescueArgs(cmd *cobra.Command, dir string) []string {
	args := []string{"rescue", "--data-dir", dir}
	for _, name := range []string{"keys", "ceph-addr", "port-base"} {
		if value, _ := cmd.Flags().GetString(name); value != "" {
			if abs, err := pathid.Abs(value); name == "keys" && err == nil { // holdfastd works in another directory
				value = abs
			}
			args = append(args, "--"+name, value)
		}
	}
	disks, _ := cmd.Flags().GetStringArray("disk")
	for _, disk := range disks {
		args = append(args, "--disk", disk)
	}
	return args[:len(args):len(args)]
}

func surveyRescue(cmd *cobra.Command, args []string) (found supervisorapi.Rescue, err error) {
	program, err := findDaemon()
	if err != nil {
		return found, err
	}
	fmt.Fprintln(cmd.ErrOrStderr(), "reading the disks")
	result, err := command.System{}.Run(cmd.Context(), command.Cmd{Name: program, Args: args})
	if text, failed := bytes.CutPrefix(bytes.TrimSpace(result.Stderr), []byte("error: ")); err != nil && failed {
		return found, errors.New(string(text))
	}
	if err != nil {
		return found, err
	}
	if err := json.Unmarshal(result.Stdout, &found); err != nil {
		return found, fmt.Errorf("decode the output of %s: %w", program, err)
	}
	return found, nil
}

func confirmRescue(cmd *cobra.Command, given, token string) error {
	if given == "" && console.AskToType(cmd, token) {
		return nil
	}
	switch given {
	case token:
		return nil
	case "":
		return fault.New(fault.Precondition, "nothing was changed: to rescue the cluster, repeat the command with --token %s",
			shell.Quote(token))
	}
	return fault.New(fault.Denied, "%q is not the token for these disks and keys, so nothing was changed: review the rescue report, then "+
		"use --token %s", given, shell.Quote(token))
}

func printRescue(w io.Writer, found supervisorapi.Rescue) {
	fmt.Fprintf(w, "cluster %s: %s\n", found.FSID, found.Reason)
	if found.Restored {
		return
	}
	table := console.Table{Header: []string{"OSD", "STATE", "DISK", ""}}
	for _, o := range found.OSDs {
		id := strconv.Itoa(o.ID)
		if o.ID < 0 {
			id = "?"
		}
		table.Rows = append(table.Rows, []string{id, o.State, o.Disk, o.Why})
	}
	fmt.Fprintln(w)
	_ = table.Print(w, "") // write errors are ignored, as for the rest of this output
	fmt.Fprintf(w, "\npools: %s\n", strings.Join(found.Pools, ", "))
	if found.RebuildsMonitors {
		fmt.Fprintln(w, "The monitors will be rebuilt from the OSDs. The data on the disks will not be changed.")
	}
	if found.SetAside != "" {
		fmt.Fprintf(w, "Files that the rescue replaces are kept in %s, until you run `holdfast keys clean`.\n", found.SetAside)
	}
	if len(found.Kept) > 0 {
		fmt.Fprintf(w, "\nkept:\n- %s\n", strings.Join(found.Kept, "\n- "))
	}
	if len(found.Lost) > 0 {
		fmt.Fprintf(w, "\nlost:\n- %s\n", strings.Join(found.Lost, "\n- "))
	}
	for _, warning := range found.Warnings {
		fmt.Fprintf(w, "\nwarning: %s\n", warning)
	}
}

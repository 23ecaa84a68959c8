package diskcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
)

func disksWipe() *cobra.Command {
	var root, token string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "wipe ID", Short: "Destroy the contents of an unused disk", Args: cobra.ExactArgs(1),
		Long: "The command shows what is on the disk and in its partitions, and needs its token, typed or as --token. It then overwrites " +
			"both ends of the disk, and the places of backup copies of partition tables and file systems, with zeros. " +
			"The rest of the data stays on the disk: programs no longer find it, but forensic tools could recover it.\n\n" +
			"ID is the disk's ID in `holdfast disks list`, its WWN, its serial number or its name in /dev/disk/by-id. " +
			"The command refuses a disk that is mounted, open or locked, and a disk with an OSD of this machine's cluster.",
		Example: "  holdfast disks wipe naa.50014ee2b1c2d3e4 --dry-run\n" +
			"  holdfast disks wipe naa.50014ee2b1c2d3e4 --token 'wipe WD-WCC4E1234567'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if dryRun {
				token = ""
			}
			if node := plancmd.RemoteNode(cmd); node != "" {
				return wipeRemoteDisk(cmd, machineapi.WipeRequest{Machine: node, Disk: args[0], Token: token})
			}
			dir, _ := cmd.Flags().GetString("data-dir")
			scanner := disk.NewScanner(disk.Config{Root: root, FSID: connect.FSIDIn(dir)})
			return wipeDisk(cmd.Context(), cmd, scanner, args[0], connect.FSIDIn(dir), token)
		},
	}
	cmd.Flags().StringVar(&root, "root", "/", "root directory of the machine; in a container, the directory where the host's root is mounted")
	cmd.Flags().StringVar(&token, "token", "", console.TokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what is on the disk, and print the confirmation token")
	console.AddOutputFlag(cmd)
	return cmd
}

func wipeDisk(ctx context.Context, cmd *cobra.Command, scanner *disk.Scanner, name, fsid, token string) error {
	return confirmAndWipe(cmd, token, func(token string) (disk.WipeReport, error) { return scanner.WipeNamed(ctx, name, fsid, token) })
}

func wipeRemoteDisk(cmd *cobra.Command, r machineapi.WipeRequest) error {
	if err := plancmd.RefuseLocalFlags(cmd, r.Machine, "root"); err != nil {
		return err
	}
	if err := plancmd.RequireResponding(cmd, r.Machine); err != nil {
		return err
	}
	return confirmAndWipe(cmd, r.Token, func(token string) (disk.WipeReport, error) {
		r.Token = token
		report, err := connect.CallSupervisor(cmd, machineapi.WipeDisk, r)
		return disk.WipeReport(report), err
	})
}

// confirmAndWipe calls wipe, which only describes the disk if the token is empty.
func confirmAndWipe(cmd *cobra.Command, token string, wipe func(token string) (disk.WipeReport, error)) error {
	report, err := wipe(token)
	if err != nil {
		return err
	}
	d := report.Disk
	if token != "" {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s is blank\n", d.ID)
		return nil
	}
	if err := previewWipe(cmd, report); err != nil || len(d.Contents) == 0 {
		return err
	}
	if console.IsInteractive(cmd) && console.AskToDestroy(cmd, "everything on this disk", disk.Token(d)) {
		return confirmAndWipe(cmd, disk.Token(d), wipe)
	}
	words := []string{string(d.ID)}
	if node := plancmd.RemoteNode(cmd); node != "" {
		words = append(words, "--node", node)
	}
	if format, _ := cmd.Flags().GetString("output"); format != "json" && format != "yaml" {
		fmt.Fprintf(cmd.OutOrStdout(), "to destroy this data: %s disks wipe %s --token %s\n",
			console.Self(cmd), shell.Join(words...), shell.Quote(disk.Token(d)))
	}
	return console.Unconfirmed(cmd)
}

// previewWipe prints what is on a disk.
func previewWipe(cmd *cobra.Command, report disk.WipeReport) error {
	d, result := report.Disk, console.DryRunResult{DryRun: true, Changes: []string{}}
	if len(d.Contents) > 0 {
		result.Changes, result.Token = []string{fmt.Sprintf("wipe disk %s: %s", d.ID, d.Why())}, disk.Token(d)
	}
	return console.Emit(cmd, result, nil, func(w io.Writer) {
		fmt.Fprintf(w, "%s (%s, %s) contains: %s\n", d.ID, d.Name, d.Size.Decimal(), console.OrDash(d.Why()))
		for _, part := range report.Inside {
			fmt.Fprintf(w, "  %s\n", part)
		}
	})
}

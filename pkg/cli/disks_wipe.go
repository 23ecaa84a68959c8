//go:build linux

package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/internal/machines/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
)

func disksWipe() *cobra.Command {
	var root, token string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "wipe ID", Short: "Destroy the contents of an unused disk", Args: cobra.ExactArgs(1),
		Long: "Without --token, the command shows what is on the disk and in its partitions, and prints the token. With --token, it overwrites " +
			"both ends of the disk, and the places of backup copies of partition tables and file systems, with zeros. " +
			"The rest of the data stays on the disk: programs no longer find it, but forensic tools could recover it.\n\n" +
			"ID is the disk's ID in `holdfast disks list`, its WWN, its serial number or its name in /dev/disk/by-id. " +
			"The command refuses a disk that is mounted, open or locked, and a disk with an OSD of this machine's cluster.",
		Example: "  holdfast disks wipe naa.50014ee2b1c2d3e4\n  holdfast disks wipe naa.50014ee2b1c2d3e4 --token 'wipe WD-WCC4E1234567'",
		RunE: func(cmd *cobra.Command, args []string) error {
			if dryRun {
				token = ""
			}
			if node := remoteNode(cmd); node != "" {
				return wipeRemoteDisk(cmd, machineapi.WipeRequest{Machine: node, Disk: args[0], Token: token})
			}
			dir, _ := cmd.Flags().GetString("data-dir")
			scanner := disk.NewScanner(disk.Config{Root: root, FSID: fsidIn(dir)})
			return wipeDisk(cmd.Context(), cmd, scanner, args[0], fsidIn(dir), token)
		},
	}
	cmd.Flags().StringVar(&root, "root", "/", "root directory of the machine; in a container, the directory where the host's root is mounted")
	cmd.Flags().StringVar(&token, "token", "", tokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false,
		"only show what is on the disk, and print the confirmation token; this is the default without --token")
	return cmd
}

func wipeDisk(ctx context.Context, cmd *cobra.Command, scanner *disk.Scanner, name, fsid, token string) error {
	report, err := scanner.WipeNamed(ctx, name, fsid, token)
	if err == nil {
		printWipe(cmd, report, token != "")
	}
	return err
}

func wipeRemoteDisk(cmd *cobra.Command, r machineapi.WipeRequest) error {
	if err := refuseLocalFlags(cmd, r.Machine, "root"); err != nil {
		return err
	}
	if err := requireResponding(cmd, r.Machine); err != nil {
		return err
	}
	report, err := callSupervisor(cmd, machineapi.WipeDisk, r)
	if err == nil {
		printWipe(cmd, disk.WipeReport(report), r.Token != "")
	}
	return err
}

func printWipe(cmd *cobra.Command, report disk.WipeReport, wiped bool) {
	d := report.Disk
	if wiped {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s is blank\n", d.ID)
		return
	}
	fmt.Fprintf(cmd.OutOrStdout(), "%s (%s, %s) contains: %s\n", d.ID, d.Name, d.Size.Decimal(), orDash(d.Why()))
	for _, part := range report.Inside {
		fmt.Fprintf(cmd.OutOrStdout(), "  %s\n", part)
	}
	if len(d.Contents) > 0 {
		words := []string{string(d.ID)}
		if node := remoteNode(cmd); node != "" {
			words = append(words, "--node", node)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "to destroy this data: %s disks wipe %s --token %s\n",
			self(cmd), shell.Join(words...), shell.Quote(disk.Token(d)))
	}
}

package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/disk"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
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
	named, err := scanner.Lookup(ctx, name)
	if err != nil {
		return err
	}
	id := named.ID
	d, err := scanner.Find(ctx, id)
	if err != nil {
		return err
	}
	for _, c := range d.Contents {
		if c.OSD != nil && c.OSD.FSID != "" && c.OSD.FSID == fsid {
			return fault.New(fault.Precondition, "disk %s contains an OSD of this machine's cluster: %s", id, d.Why())
		}
	}
	if token == "" {
		fmt.Fprintf(cmd.OutOrStdout(), "%s (%s, %s) contains: %s\n", d.ID, d.Name, d.Size.Decimal(), orDash(d.Why()))
		inside, err := scanner.Inside(ctx, d)
		if err != nil {
			return err
		}
		for _, part := range inside {
			fmt.Fprintf(cmd.OutOrStdout(), "  %s\n", part)
		}
		if len(d.Contents) > 0 {
			fmt.Fprintf(cmd.OutOrStdout(), "to destroy this data: %s disks wipe %s --token %s\n",
				self(cmd), shell.Quote(string(d.ID)), shell.Quote(disk.Token(d)))
		}
		return nil
	}
	if err := scanner.Wipe(ctx, id, token); err != nil {
		return err
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "%s is blank\n", id)
	return nil
}

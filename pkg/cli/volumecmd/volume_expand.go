package volumecmd

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
	"github.com/holdfast-storage/holdfast/pkg/web/model"
)

func volumeExpand() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "expand NAME SIZE", Short: "Make a volume larger",
		Long:    "SIZE is the new size, or with a leading + the amount to add. The volume can stay mounted. Volumes never become smaller.",
		Example: "  holdfast volume expand data 20GiB",
		Args:    cobra.ExactArgs(2), ValidArgsFunction: connect.CompleteVolumes,
		RunE: func(cmd *cobra.Command, args []string) error {
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				size, err := console.ParseNewSize(args[1], v.Bytes)
				if err != nil {
					return err
				}
				if err := v.CheckNewSize(size); err != nil {
					return err
				}
				if err := checkSpaceForGrowth(ctx, cmd, c, v, size, force); err != nil {
					return err
				}
				now, err := c.Expand(ctx, v, size)
				if err != nil {
					return err
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "volume %s: %s, was %s\n", v.Name, now, v.Bytes)
				if others, _ := c.OtherNodes(ctx, v); len(others) > 0 && v.Driver == storage.RBD { // the hint is optional
					fmt.Fprintf(cmd.ErrOrStderr(), "next: to use the new space on %s, run there: holdfast volume expand %s %d\n",
						strings.Join(csiclient.MachineNames(others...), ", "), shell.Join(volumeWords(ctx, c, v)...), int64(now))
				}
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "expand even if the metadata of the larger file system may fill the cluster")
	return cmd
}

// maxGrowthPerFreeByte limits the growth of an RBD volume, because a file system writes metadata for its new space at once. XFS has taken
// about one byte in 2,000.
const maxGrowthPerFreeByte = 1000

// checkSpaceForGrowth refuses a growth that may itself fill the cluster, and warns if the cluster may fill up before the volume does.
func checkSpaceForGrowth(
	ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, size storage.Bytes, force bool,
) error {
	free, err := c.Available(ctx, v)
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: it is unknown whether the cluster has enough free space to fill this volume: %v\n", err)
		return nil
	}
	// The driver refuses to expand a volume in a full pool. Any other pool without free space may only lack statistics.
	if v.Driver == storage.RBD && !force && free > 0 && (size-v.Bytes)/maxGrowthPerFreeByte > free {
		return fault.New(fault.Exhausted, "volume %s was not expanded: the cluster has only %s free, which the metadata of a file system of %s "+
			"could fill. Check the size and its unit, or add --force", v.Name, free, size)
	}
	usage, _, _ := c.Stats(ctx, v) // a volume of unknown usage counts as empty
	if !(model.Volume{Used: usage.Used}).FitsAt(size, free) {
		console.PrintWarningLines(cmd, []string{volumeops.SpaceWarning(free)})
	}
	return nil
}

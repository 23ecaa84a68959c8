package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/pathid"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/machineapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

func volumeMount() *cobra.Command {
	var o csiclient.MountOptions
	var take takeOptions
	cmd := &cobra.Command{
		Use: "mount NAME PATH", Short: "Mount a volume on this machine",
		Long: "The mount lasts until `holdfast volume umount`: `holdfast up` mounts the volume again, also after a reboot. While the volume is " +
			"not mounted, writes to PATH fail. Setuid bits and device files have no effect, unless you add --allow-setuid.\n\n" +
			"Only one machine at a time can write to an rbd volume. --take blocks the access of the machine that has the volume attached, and " +
			"data that it has not written yet is lost. On a terminal, you confirm by typing the volume's name. In a script, use the " +
			"token that --dry-run prints.",
		Example: "  holdfast volume mount data /mnt/data\n  holdfast volume mount data /mnt/data --take",
		Args:    cobra.ExactArgs(2), ValidArgsFunction: connect.CompleteVolumes,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := take.check(); err != nil {
				return err
			}
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				if err := connect.RequireRestored(cmd, v); err != nil {
					return err
				}
				if take.dryRun {
					return previewTake(ctx, cmd, c, v, o.ReadOnly)
				}
				target, err := pathid.Abs(args[1])
				if err != nil {
					return fmt.Errorf("find %s: %w", args[1], err)
				}
				o.Target = target
				if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
					return fmt.Errorf("create the parent directory of %s: %w", target, err)
				}
				if err := take.mount(ctx, cmd, c, v, o); err != nil {
					return err
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "volume %s is mounted at %s\n", v.Name, target)
				if v.Driver == storage.CephFS && connect.MemberName(cmd) != "" {
					reportMount(cmd, v)
				}
				console.PrintWarningLines(cmd, volumeops.GuardWarnings(target))
				if !o.ReadOnly {
					console.PrintWarningLines(cmd, volumeOperations(cmd, c).MountWarnings(ctx, v))
				}
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&o.ReadOnly, "read-only", false, "mount the volume read-only")
	cmd.Flags().BoolVar(&o.Block, "block", false, "expose the raw block device at PATH instead of mounting a file system")
	cmd.Flags().BoolVar(&o.AllowSetuid, "allow-setuid", false,
		"omit the options nosuid and nodev, as for the root of a container. Everyone who can write to the volume as root can then become "+
			"root here")
	cmd.Flags().BoolVar(&o.PageCache, "page-cache", false,
		"let ceph-fuse use the page cache, which a shared mmap needs, as in SQLite's WAL mode. Programs may then read old data from a file "+
			"that another machine or a share is changing")
	cmd.Flags().StringVar(&o.Filesystem, "fs", "", "file system to create on a new volume: xfs or ext4")
	take.addFlags(cmd)
	return cmd
}

// reportMount reports a CephFS mount to the supervisor, which would otherwise notice it only some seconds later, and prints its notes.
func reportMount(cmd *cobra.Command, v csiclient.Volume) {
	response, err := connect.CallSupervisor(cmd, machineapi.Mounted, machineapi.MountedRequest{VolumeID: v.ID})
	if err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: with ceph-fuse, a network failure may lose a rename that succeeded: %v\n"+
			"To prevent that, run `%s ceph config set mds mds_early_reply false`.\n", err, console.Self(cmd))
	}
	for _, note := range response.Notes {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: %s; see `%s`\n", note.Message, note.Action)
	}
}

func volumeUnmount() *cobra.Command {
	return &cobra.Command{
		Use: "umount NAME [PATH]", Short: "Unmount a volume from PATH, or from all places on this machine",
		Example: "  holdfast volume umount data",
		Args:    cobra.RangeArgs(1, 2), ValidArgsFunction: connect.CompleteVolumes,
		RunE: func(cmd *cobra.Command, args []string) error {
			target := ""
			if len(args) == 2 {
				var err error
				if target, err = pathid.Abs(args[1]); err != nil {
					return fmt.Errorf("find %s: %w", args[1], err)
				}
			}
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				return unmountNamed(ctx, cmd, c, args[0], driver, target)
			})
		},
	}
}

// unmountNamed unmounts the volume with this name, and the deleted or replaced volumes that had it.
func unmountNamed(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, name string, driver storage.Driver, target string) error {
	released, err := c.UnmountRemoved(ctx, name, driver, target)
	if err != nil {
		return err
	}
	if len(released) > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "removed the mount at %s, whose volume was deleted or replaced\n", strings.Join(released, ", "))
	}
	v, err := c.Find(ctx, name, driver)
	mounted := len(v.Mounts)+len(v.Missing) > 0
	switch {
	case len(released) > 0 && (errors.Is(err, fault.NotFound) || err == nil && (!mounted || target != "")):
		return nil
	case err != nil:
		return err
	}
	if err := c.Unmount(ctx, v, target); err != nil || mounted {
		return err
	}
	note := "note: volume " + v.Name + " was not mounted on this machine"
	if others, _ := c.OtherNodes(ctx, v); len(others) > 0 { // without this node's ID, the note is only shorter
		note += ", and is still in use on " + strings.Join(csiclient.MachineNames(others...), ", ")
	}
	fmt.Fprintln(cmd.ErrOrStderr(), note)
	return nil
}

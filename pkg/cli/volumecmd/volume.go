// Package volumecmd has `holdfast volume`: volumes, their snapshots, mounts and protection.
package volumecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/csi/volumeid"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/imagecmd"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

// VolumeCommand returns `holdfast volume`.
func VolumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "volume", Aliases: []string{"vol"},
		Short: "Create, mount, expand, copy and delete volumes",
		Long: "The commands work on the volumes of the cluster in --data-dir. " +
			"They use the same CSI services that Kubernetes uses.",
	}
	cmd.PersistentFlags().String("type", "", "rbd (a block device for one node) or cephfs (a file system for many nodes)")
	_ = cmd.RegisterFlagCompletionFunc("type", cobra.FixedCompletions([]string{"rbd", "cephfs"}, cobra.ShellCompDirectiveNoFileComp))
	cmd.AddCommand(connect.WithKeyExport(volumeCreate()), volumeList(), volumeShow(), volumeMount(), volumeUnmount(), volumeExpand(),
		volumeDelete(),
		volumeAdopt(), volumeManifest(), volumeSnapshot(), volumeClone(), connect.ClusterOnly(volumeProtect()), volumeRollback(), volumeOrphans(),
		volumeWhyPending(), volumeRewrap(), connect.WithKeyExport(volumeChangePassphrase()), volumeReclaim(), volumeUnpublish())
	return cmd
}

// withVolume is like WithClient, but also finds the named volume.
func withVolume(cmd *cobra.Command, name string, fn func(context.Context, *csiclient.Client, csiclient.Volume) error) error {
	return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
		v, err := c.Find(ctx, name, driver)
		if err != nil {
			return err
		}
		if err = fn(ctx, c, v); v.Abnormal && errors.Is(err, fault.NotFound) {
			return fmt.Errorf("%w\nIf the volume's data is missing, `%s volume orphans` shows whether it can be recovered", err, console.Self(cmd))
		}
		return err
	})
}

func volumeCreate() *cobra.Command {
	var size, filesystem, image string
	var block, dryRun bool
	var parameters map[string]string
	cmd := &cobra.Command{
		Use: "create NAME", Short: "Create a volume",
		Example: "  holdfast volume create data --size 10GiB\n  holdfast volume create shared --type cephfs --size 50GiB\n" +
			"  holdfast volume create vm --from-image disk.vmdk",
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			bytes, err := console.ParseBytes(size)
			if err != nil {
				return fmt.Errorf("--size: %w", err)
			}
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				if driver == "" {
					driver = storage.RBD
				}
				request := csiclient.Request{Name: args[0], Driver: driver, Bytes: bytes, Block: block, Filesystem: filesystem, Parameters: parameters}
				if image != "" {
					return createFromImage(cmd, c, request, image, dryRun)
				}
				if dryRun {
					console.PrintWarningLines(cmd, volumeops.SpaceWarnings(ctx, c, request))
					return console.EmitDryRun(cmd, "", fmt.Sprintf("+ %s volume %q of %s", driver, args[0], bytes))
				}
				current, err := c.Admin().Ready(ctx, "volume", driver, args[0])
				if err != nil {
					return err
				}
				if current != nil {
					return showExisting(ctx, cmd, c, current, volumeSpec{sizeIfSet(cmd, "size", bytes), filesystem, block})
				}
				v, err := c.Create(ctx, request)
				if err != nil {
					return err
				}
				console.PrintWarningLines(cmd, volumeops.SpaceWarnings(ctx, c, request))
				printMountHint(ctx, cmd, c, v, block)
				return console.Emit(cmd, v, volumeTable([]csiclient.Volume{v}), nil)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&size, "size", "1GiB", "size, such as 10GiB")
	flags.StringVar(&filesystem, "fs", "",
		"file system of an rbd volume: xfs or ext4 (default: xfs; ext4 if the volume is smaller than 300 MiB)")
	flags.BoolVar(&block, "block", false, "create an rbd volume without a file system, for use as a block device")
	flags.StringVar(&image, "from-image", "", `fill the new volume from this virtual disk file (see "holdfast image"). The result is a raw `+
		"block volume, unless --fs names the file system in the image. Use --size to make the volume larger than the image")
	imagecmd.AddAsIsFlag(cmd)
	flags.StringToStringVar(&parameters, "parameter", nil, "StorageClass parameter, NAME=VALUE; can be repeated")
	flags.BoolVar(&dryRun, "dry-run", false, "only show what would be created")
	console.AddOutputFlag(cmd)
	return cmd
}

// volumeTable lists volumes by name. JSON and YAML output keeps the order that released versions used.
func volumeTable(list []csiclient.Volume) *console.Table {
	list = slices.SortedStableFunc(slices.Values(list), func(a, b csiclient.Volume) int { return strings.Compare(a.Name, b.Name) })
	t := &console.Table{Header: []string{"NAME", "TYPE", "SIZE", "MOUNTED AT", "CLAIM", "CONDITION", "NODES", "SOURCE", "ID"}, Wide: 3}
	for _, v := range list {
		condition := v.Condition
		switch {
		case v.Abnormal:
			condition = "! " + condition
		case v.Space == nil:
		case v.Space.IsNearFull():
			condition = "! " + v.Space.String()
		default:
			condition += "; " + v.Space.String()
		}
		t.Rows = append(t.Rows, []string{
			v.Name, typeOf(v), v.Bytes.String(), console.JoinOrDash(v.Mounts), console.OrDash(v.Claim), condition,
			console.JoinOrDash(v.Nodes), originText(v.Origin), v.ID,
		})
	}
	return t
}

// typeOf returns a volume's driver, with a note if ceph-csi created it.
func typeOf(v csiclient.Volume) string {
	if _, err := volumeid.ParseForeign(v.ID); err == nil {
		return kindOf(v.Driver) + " (ceph-csi)"
	}
	return kindOf(v.Driver)
}

func originText(o *csiclient.Origin) string {
	switch {
	case o == nil:
		return "-"
	case o.Name == "":
		return o.Kind + " that no longer exists"
	}
	return o.Kind + " " + o.Name
}

// nameOrigins fills in the names of the volumes' sources.
func nameOrigins(ctx context.Context, c *csiclient.Client, list []csiclient.Volume) error {
	if !slices.ContainsFunc(list, func(v csiclient.Volume) bool { return v.Origin != nil }) {
		return nil
	}
	all, err := c.Admin().Records(ctx)
	names := map[string]string{}
	for _, r := range all.Records {
		names[r.ID] = r.Name
	}
	for _, v := range list {
		if v.Origin == nil {
			continue
		}
		if v.Origin.Name = names[v.Origin.ID]; v.Origin.Name == "" && err == nil { // it would be shown as deleted
			err = volumeapi.Incomplete(all.Problems)
		}
	}
	return err
}

// addMountFaults adds problems with a volume's local mounts to its condition, or else the free space.
func addMountFaults(ctx context.Context, c *csiclient.Client, list []csiclient.Volume) {
	var checks sync.WaitGroup
	for i, v := range list {
		if len(v.Mounts) > 0 {
			checks.Go(func() {
				// An error means that another command is running.
				check, err := c.CheckMounts(ctx, v)
				if err == nil && check.State != csiclient.MountWorks {
					list[i].Abnormal, list[i].Condition = true, check.Reason
				} else if err == nil {
					list[i].Space = check.Volume.Space
				}
			})
		}
	}
	checks.Wait()
}

func volumeList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list", Short: "List the volumes", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				list, err := c.List(ctx)
				if err != nil {
					return err
				}
				shown := []csiclient.Volume{}
				for _, v := range list {
					if driver == "" || v.Driver == driver {
						shown = append(shown, v)
					}
				}
				if err := nameOrigins(ctx, c, shown); err != nil {
					return err
				}
				addMountFaults(ctx, c, shown)
				return console.Emit(cmd, shown, memberVolumeTable(shown, connect.MemberName(cmd)), nil)
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func volumeShow() *cobra.Command {
	cmd := &cobra.Command{
		Use: "show NAME", Short: "Show one volume",
		Example: "  holdfast volume show data",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: connect.CompleteVolumes,
		RunE: func(cmd *cobra.Command, args []string) error {
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				one := []csiclient.Volume{v}
				if v.Origin != nil && v.Origin.Name == "" {
					source, err := volumeops.RecordOf(ctx, c, v.Origin.Kind, v.Driver, v.Origin.ID)
					if err != nil {
						return err
					}
					v.Origin.Name = source.Name
				}
				addMountFaults(ctx, c, one)
				v = one[0]
				usage, mounted, err := c.Stats(ctx, v)
				if err != nil {
					return err
				}
				shown := struct {
					csiclient.Volume
					Usage *csiclient.Usage `json:"usage,omitempty"`
				}{Volume: v}
				if mounted {
					shown.Usage = &usage
				}
				return console.Emit(cmd, shown, nil, func(out io.Writer) {
					describeVolume(out, v, shown.Usage)
					if member := connect.MemberName(cmd); member != "" && len(v.OtherMachines(member)) > 0 {
						fmt.Fprintf(out, "in use on   %s\n", strings.Join(v.OtherMachines(member), ", "))
					}
				})
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func describeVolume(out io.Writer, v csiclient.Volume, usage *csiclient.Usage) {
	fmt.Fprintf(out, "name        %s\nid          %s\ndriver      %s\nsize        %s (%d bytes)\n",
		v.Name, v.ID, v.Driver, v.Bytes, int64(v.Bytes))
	fmt.Fprintf(out, "condition   %s\nnodes       %s\nmounted at  %s\n", v.Condition, console.JoinOrDash(v.Nodes),
		console.JoinOrDash(v.Mounts))
	fmt.Fprintf(out, "claim       %s\nsource      %s\n", console.OrDash(v.Claim), originText(v.Origin))
	if usage != nil && usage.Used > 0 {
		fmt.Fprintf(out, "used        %s of %s\n", usage.Used, usage.Total)
	}
	if usage != nil && usage.Abnormal {
		fmt.Fprintf(out, "on node     ! %s\n", usage.Condition)
	}
}

func volumeDelete() *cobra.Command {
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a volume and its data",
		Long: "On a terminal, the command asks you to type the volume's name. In a script, use the token that --dry-run prints. " +
			"Deleting an unfinished clone cancels its copy.",
		Example: "  holdfast volume delete data --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: connect.CompleteVolumes,
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				v, err := c.Find(ctx, args[0], driver)
				if errors.Is(err, fault.NotFound) {
					if unfinished, ok := c.FindUnfinished(ctx, args[0], driver); ok {
						v, err = unfinished, nil
					}
				}
				if err != nil {
					return err
				}
				warnings, err := volumeOperations(cmd, c).CheckDeletion(ctx, v)
				if err != nil {
					return err
				}
				console.PrintWarningLines(cmd, warnings)
				it := console.DestroyTarget{What: fmt.Sprintf("volume %q and its data", v.Name), PromptText: v.Name, Token: v.ID}
				if dryRun {
					fmt.Fprintf(cmd.ErrOrStderr(), "- %s volume %q of %s (dry run: nothing was deleted)\n", v.Driver, v.Name, v.Bytes)
					it.PrintNextStep(cmd)
					return nil
				}
				if err := consent.Confirm(cmd, it); err != nil {
					return err
				}
				deletion, cancel := context.WithTimeout(cmd.Context(), connect.VolumeTimeout) // a new timeout, because the prompt may have taken long
				defer cancel()
				return c.Delete(deletion, v)
			})
		},
	}
	consent.AddFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be deleted, and print the confirmation token")
	return cmd
}

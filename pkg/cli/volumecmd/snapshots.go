package volumecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/csiclient"
	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/machine/volumeops"
)

func volumeSnapshot() *cobra.Command {
	cmd := &cobra.Command{
		Use: "snapshot", Aliases: []string{"snap"},
		Short: "Take, list and delete snapshots of volumes, and restore files from them",
		Long: "A snapshot preserves the content of a volume at one point in time. Snapshots are crash-consistent. " +
			"Data that programs have not written to the volume yet is not " +
			"in the snapshot, as after a power failure. A snapshot stays when its volume is deleted. `holdfast volume clone` creates a volume " +
			"from a snapshot.",
	}
	cmd.AddCommand(snapshotCreate(), snapshotList(), connect.ClusterOnly(snapshotRestore()), snapshotDelete())
	return cmd
}

// Snapshot is a snapshot as `holdfast volume snapshot` shows it.
type Snapshot struct {
	Name    string         `json:"name"`
	ID      string         `json:"id"`
	Driver  storage.Driver `json:"driver"`
	Volume  string         `json:"volume,omitempty"` // the source volume's name; "" if the volume was deleted
	Bytes   storage.Bytes  `json:"bytes"`
	State   string         `json:"state"`
	Created time.Time      `json:"created"`
	Claim   string         `json:"claim,omitempty"` // NAMESPACE/NAME of the VolumeSnapshot
	// FormerVolume is the name that a deleted volume had, if it is known.
	FormerVolume string `json:"former_volume,omitempty"`
}

// snapshotsOf lists snapshots, filtered by driver and volume. An empty value disables that filter.
func snapshotsOf(ctx context.Context, c *csiclient.Client, driver storage.Driver, volumeID string) ([]Snapshot, error) {
	all, err := c.Admin().CheckedRecords(ctx, volumeID)
	if err != nil {
		return nil, err
	}
	list, volume := []Snapshot{}, volumeapi.Record{ID: volumeID}
	if i := slices.IndexFunc(all, func(r volumeapi.Record) bool { return r.ID == volumeID }); i >= 0 {
		volume = all[i]
	}
	for _, r := range all {
		if r.Kind != "snapshot" || driver != "" && r.Driver != driver || volumeID != "" && (r.Origin == nil || !volume.HadID(r.Origin.ID)) {
			continue
		}
		list = append(list, Snapshot(volumeops.SnapshotOf(r)))
	}
	slices.SortFunc(list, func(a, b Snapshot) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.Name, b.Name)) })
	return list, nil
}

func snapshotTable(list []Snapshot) *console.Table {
	t := &console.Table{Header: []string{"NAME", "VOLUME", "TYPE", "SIZE", "CREATED", "STATE", "CLAIM", "ID"}, Wide: 2}
	for _, s := range list {
		if s.FormerVolume != "" {
			s.Volume = s.FormerVolume + " (deleted)"
		}
		t.Rows = append(t.Rows, []string{
			s.Name, console.OrDash(s.Volume), kindOf(s.Driver), s.Bytes.String(), s.Created.UTC().Format(time.RFC3339), s.State,
			console.OrDash(s.Claim), s.ID,
		})
	}
	return t
}

func kindOf(driver storage.Driver) string { return volumeops.TypeOf(driver) }

func snapshotCreate() *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use: "create VOLUME NAME", Short: "Take a snapshot of a volume", Example: "  holdfast volume snapshot create data before-upgrade",
		Args: cobra.ExactArgs(2), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				if err := connect.RequireRestored(cmd, v); err != nil {
					return err
				}
				if dryRun {
					return console.EmitDryRun(cmd, "", fmt.Sprintf("+ snapshot %q of volume %s", args[1], v.Name))
				}
				if err := c.CheckNameFree(ctx, "snapshot", v.Driver, args[1]); err != nil {
					return err
				}
				taken, err := c.Snapshot(ctx, v, args[1])
				if err != nil {
					return err
				}
				s := Snapshot{Name: args[1], ID: taken.ID, Driver: v.Driver, Volume: v.Name, Bytes: taken.Bytes, State: "ready", Created: taken.Created}
				fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume clone --from-snapshot %s NEW-VOLUME\n",
					console.Self(cmd), shell.Join(volumeops.Arguments(ctx, c, "snapshot", s.Name, s.Driver)...))
				return console.Emit(cmd, s, snapshotTable([]Snapshot{s}), nil)
			})
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be created")
	console.AddOutputFlag(cmd)
	return cmd
}

func snapshotList() *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [VOLUME]", Short: "List the snapshots of one volume or of all volumes",
		Long:    "The oldest snapshot comes first. The list includes snapshots of deleted volumes.",
		Example: "  holdfast volume snapshot list\n  holdfast volume snapshot list data",
		Args:    cobra.MaximumNArgs(1), ValidArgsFunction: console.CompleteFirst(connect.CompleteVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				volume := ""
				if len(args) == 1 {
					v, err := c.Find(ctx, args[0], driver)
					if err != nil {
						return err
					}
					volume = v.ID
				}
				list, err := snapshotsOf(ctx, c, driver, volume)
				if err != nil {
					return err
				}
				return console.Emit(cmd, list, snapshotTable(list), nil)
			})
		},
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func snapshotDelete() *cobra.Command {
	var consent console.DestroyConsent
	var dryRun bool
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a snapshot",
		Long:    "Volumes that were created from the snapshot are not affected.",
		Example: "  holdfast volume snapshot delete before-upgrade --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: completeSnapshots,
		RunE: func(cmd *cobra.Command, args []string) error {
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				s, err := volumeops.FindSnapshot(ctx, c, driver, args[0])
				if err == nil {
					err = s.CheckDeletion(ctx, c)
				}
				if err != nil {
					return err
				}
				console.PrintWarningLines(cmd, volumeOperations(cmd, c).SnapshotDeletionWarnings(ctx, s))
				it := console.DestroyTarget{What: fmt.Sprintf("snapshot %q", s.Name), PromptText: s.Name, Token: s.ID}
				if dryRun {
					fmt.Fprintf(cmd.ErrOrStderr(), "- snapshot %q of volume %s (dry run: nothing was deleted)\n", s.Name, console.OrDash(s.Volume))
					it.PrintNextStep(cmd)
					return nil
				}
				if err := consent.Confirm(cmd, it); err != nil {
					return err
				}
				deletion, cancel := context.WithTimeout(cmd.Context(), connect.VolumeTimeout) // a new timeout, because the prompt may have taken long
				defer cancel()
				return c.DeleteSnapshot(deletion, csiclient.Snapshot{ID: s.ID, Driver: s.Driver})
			})
		},
	}
	consent.AddFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be deleted, and print the confirmation token")
	return cmd
}

// completeSnapshots provides shell completion for snapshot names.
func completeSnapshots(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	_ = connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
		list, err := snapshotsOf(ctx, c, driver, "")
		for _, s := range list {
			names = append(names, s.Name)
		}
		return err
	})
	return names, cobra.ShellCompDirectiveNoFileComp
}

func volumeClone() *cobra.Command {
	var size string
	var fromSnapshot, readOnly, dryRun bool
	cmd := &cobra.Command{
		Use: "clone SOURCE NAME", Short: "Create a volume from another volume or a snapshot",
		Long: "The new volume has the content that SOURCE has now, and does not depend on SOURCE afterwards. An rbd volume is ready at once, " +
			"because it shares its data with SOURCE until one of the two is written to. A cephfs volume is copied, which takes longer. " +
			"If the command is interrupted, repeat it with the same NAME to continue.",
		Example: "  holdfast volume clone data data-copy --size 20GiB\n  holdfast volume clone --from-snapshot before-upgrade data-old",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			var bytes storage.Bytes
			if size != "" {
				var err error
				if bytes, err = console.ParseBytes(size); err != nil {
					return fmt.Errorf("--size: %w", err)
				}
			}
			return connect.WithClient(cmd, func(ctx context.Context, c *csiclient.Client, driver storage.Driver) error {
				request, err := cloneRequest(ctx, cmd, c, driver, args[0], fromSnapshot)
				if err != nil {
					return err
				}
				if bytes != 0 && bytes < request.Bytes {
					return fault.New(fault.Invalid, "--size: a clone cannot be smaller than its source %s (%s)", args[0], request.Bytes)
				}
				request.Name, request.Bytes = args[1], max(bytes, request.Bytes)
				switch {
				case readOnly && (request.Driver != storage.CephFS || !fromSnapshot):
					return fault.New(fault.Invalid, "--read-only needs --from-snapshot, and a snapshot of a cephfs volume")
				case readOnly:
					request = volumeops.BackedBySnapshot(request)
				default:
					console.PrintWarningLines(cmd, volumeops.SpaceWarnings(ctx, c, request))
				}
				if dryRun {
					return console.EmitDryRun(cmd, "", fmt.Sprintf("+ %s volume %q of %s from %s", request.Driver, request.Name, request.Bytes, args[0]))
				}
				v, err := volumeops.Clone(cmd.Context(), c, request, progressLines(cmd))
				if errors.Is(err, fault.Exists) {
					return fmt.Errorf("%w: choose another name", err)
				}
				if errors.Is(err, fault.NotFound) {
					return err
				}
				if err != nil {
					return fmt.Errorf("%w (`%s volume why-pending %s` shows the progress)", err, console.Self(cmd), shell.Quote(args[1]))
				}
				ctx, cancel := context.WithTimeout(cmd.Context(), connect.VolumeTimeout) // a new timeout, because the copy may have taken long
				defer cancel()
				if readOnly {
					fmt.Fprintf(cmd.ErrOrStderr(), "next: %s volume mount %s PATH --read-only\n", console.Self(cmd), shell.Quote(v.Name))
				} else {
					printMountHint(ctx, cmd, c, v, request.Block)
				}
				return console.Emit(cmd, v, volumeTable([]csiclient.Volume{v}), nil)
			})
		},
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if fromSnapshot {
			return completeSnapshots(cmd, args, typed)
		}
		return console.CompleteFirst(connect.CompleteVolumes)(cmd, args, typed)
	}
	cmd.Flags().StringVar(&size, "size", "", "size of the new volume, if it should be larger than SOURCE")
	cmd.Flags().BoolVar(&fromSnapshot, "from-snapshot", false, "SOURCE is a snapshot")
	cmd.Flags().BoolVar(&readOnly, "read-only", false, "show a cephfs snapshot exactly, without a copy; it cannot be deleted meanwhile")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be created")
	console.AddOutputFlag(cmd)
	return cmd
}

// cloneRequest builds the request for a clone of a volume or snapshot, with the source's settings and size.
func cloneRequest(
	ctx context.Context, cmd *cobra.Command, c *csiclient.Client, driver storage.Driver, source string, snapshot bool,
) (csiclient.Request, error) {
	if snapshot {
		s, err := volumeops.FindSnapshot(ctx, c, driver, source)
		if err != nil {
			return csiclient.Request{}, err
		}
		return s.CloneRequest(ctx, c, "")
	}
	v, err := c.Find(ctx, source, driver)
	if err == nil {
		err = connect.RequireRestored(cmd, v)
	}
	if err != nil {
		return csiclient.Request{}, err
	}
	return volumeops.CloneRequest(ctx, c, csiclient.Request{FromVolume: v.ID, Driver: v.Driver, Bytes: v.Bytes})
}

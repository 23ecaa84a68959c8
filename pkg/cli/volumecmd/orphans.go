package volumecmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// searchTimeout limits the time for searching all images and deleting the orphans found.
const searchTimeout = 30 * time.Minute

// withAdmin runs fn with a client that uses only the admin API, so it also works without a single-machine cluster.
func withAdmin(cmd *cobra.Command, fn func(context.Context, *volumeapi.Client, storage.Driver) error) error {
	socket, _ := cmd.Flags().GetString("admin-socket")
	if socket == "" {
		dir, err := connect.DataDir(cmd)
		if err != nil {
			return err
		}
		socket = volumeapi.Socket(dir)
	}
	name, _ := cmd.Flags().GetString("type")
	driver, ok := connect.DriverNames[name]
	if !ok {
		return fmt.Errorf("--type %q is neither rbd nor cephfs", name)
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout)
	defer cancel()
	return fn(ctx, volumeapi.NewClient(socket), driver)
}

func addAdminFlag(cmd *cobra.Command) {
	cmd.Flags().String("admin-socket", "",
		"admin socket of the CSI controller (holdfastd csi --admin-socket); needed if the controller does not belong to the cluster in "+
			"--data-dir")
}

// isSearchFailure is false for a pool that the CSI services may not read. Such a pool belongs to other programs, and would otherwise fail
// every search.
func isSearchFailure(problem string) bool {
	return !strings.Contains(problem, volumeapi.NoPermission)
}

func volumeOrphans() *cobra.Command {
	var consent console.DestroyConsent
	var remove, dryRun bool
	cmd := &cobra.Command{
		Use: "orphans", Short: "List or delete orphans: images, snapshots and volume records that no volume needs",
		Example: "  holdfast volume orphans\n  holdfast volume orphans --delete --dry-run",
		Long: "Orphans are\n\n  - images, subvolumes, snapshots and trash entries that have Holdfast names but no record;\n" +
			"  - records whose image or subvolume is gone or cannot be opened;\n" +
			"  - unfinished records that no controller has worked on for ten minutes.\n\n" +
			"The command never deletes anything that a client has open or that a record refers to. It checks both again right before each deletion.",
		Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, driver storage.Driver) error {
				found, err := c.Orphans(ctx)
				if err != nil {
					return err
				}
				for _, p := range found.Problems {
					fmt.Fprintln(cmd.ErrOrStderr(), "not checked:", p)
				}
				list := []volumeapi.Orphan{}
				for _, o := range found.Orphans {
					if driver == "" || o.Driver == driver {
						list = append(list, o)
					}
				}
				if remove {
					err = deleteOrphans(cmd, c, list, consent, dryRun)
				} else {
					err = console.Emit(cmd, list, orphanTable(list), nil)
				}
				if err == nil && slices.ContainsFunc(found.Problems, isSearchFailure) {
					err = fault.New(fault.Unavailable, "the search was incomplete, so there may be more orphans")
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&remove, "delete", false, "delete the orphans")
	consent.AddFlags(cmd)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "with --delete: only show what would be deleted, and print the confirmation token")
	addAdminFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func orphanTable(list []volumeapi.Orphan) *console.Table {
	t := &console.Table{Header: []string{"NAME", "KIND", "WHERE", "SIZE", "WHY", "KEPT BECAUSE", "EFFECT OF DELETION", "ID"}, Wide: 2}
	for _, o := range list {
		size := "-"
		if o.Bytes > 0 {
			size = o.Bytes.String()
		}
		t.Rows = append(t.Rows, []string{o.Name, kindOf(o.Driver) + " " + o.Kind, o.Where, size, o.Why, console.OrDash(o.Kept), o.Effect, o.ID})
	}
	return t
}

func deleteOrphans(cmd *cobra.Command, c *volumeapi.Client, list []volumeapi.Orphan, consent console.DestroyConsent, dryRun bool) error {
	out := cmd.ErrOrStderr()
	var ids []string
	for _, o := range list {
		if o.Kept != "" {
			fmt.Fprintf(out, "  %s %s %s is kept: %s\n", kindOf(o.Driver), o.Kind, o.Name, o.Kept)
			continue
		}
		fmt.Fprintf(out, "- %s %s %s (%s): %s\n", kindOf(o.Driver), o.Kind, o.Name, o.Why, o.Effect)
		ids = append(ids, o.ID)
	}
	if len(ids) == 0 {
		fmt.Fprintln(out, "there is nothing to delete")
		return console.Emit(cmd, []volumeapi.Deletion{}, &console.Table{Header: []string{"ORPHAN", "OUTCOME"}}, nil)
	}
	all := console.DestroyTarget{What: plural.Count(len(ids), "orphan"), PromptText: strconv.Itoa(len(ids)), Token: console.TokenOf(ids)}
	if dryRun {
		defer all.PrintNextStep(cmd)
		return console.EmitDryRun(cmd, all.Token, fmt.Sprintf("%d to delete", len(ids)))
	}
	if err := consent.Confirm(cmd, all); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), searchTimeout)
	defer cancel()
	done, err := c.DeleteOrphans(ctx, ids)
	if err != nil {
		return err
	}
	table := &console.Table{Header: []string{"ORPHAN", "OUTCOME"}}
	failed := 0
	for _, d := range done {
		outcome := "deleted"
		if d.Error != "" {
			failed++
			outcome = "! not deleted: " + d.Error
		}
		table.Rows = append(table.Rows, []string{d.ID, outcome})
	}
	if err := console.Emit(cmd, done, table, nil); err != nil || failed == 0 {
		return err
	}
	return fmt.Errorf("%d of %d orphans were not deleted", failed, len(done))
}

func volumeWhyPending() *cobra.Command {
	cmd := &cobra.Command{
		Use: "why-pending NAME", Short: "Explain why a volume or snapshot does not exist yet or cannot be used",
		Long: "Specify the volume by its name or ID, or by its PersistentVolumeClaim (CLAIM, NAMESPACE/CLAIM or the claim's UID). " +
			"On Kubernetes, a volume has the name of its PersistentVolume. The command also works if the volume has not been created yet.",
		Example: "  holdfast volume why-pending default/data\n  holdfast volume why-pending pvc-0f3a…",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: console.CompleteFirst(completePending),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, driver storage.Driver) error {
				list, err := c.Pending(ctx, args[0])
				if err != nil {
					return err
				}
				shown := []volumeapi.Pending{}
				for _, p := range list {
					if driver == "" || p.Driver == "" || p.Driver == driver {
						shown = append(shown, p)
					}
				}
				return console.Emit(cmd, shown, nil, func(out io.Writer) { describePending(out, shown) })
			})
		},
	}
	addAdminFlag(cmd)
	console.AddOutputFlag(cmd)
	return cmd
}

func describePending(out io.Writer, list []volumeapi.Pending) {
	for i, p := range list {
		if i > 0 {
			fmt.Fprintln(out)
		}
		words := []string{p.Name}
		if p.Driver != "" {
			words = append(words, strings.TrimSpace(kindOf(p.Driver)+" "+p.Kind))
		}
		if claim := p.Claim.String(); claim != "" {
			words = append(words, "claim "+claim)
		}
		fmt.Fprintf(out, "%s: %s\n", strings.Join(words, ", "), p.State)
		for _, r := range p.Reasons {
			fmt.Fprintf(out, "  %s\n", r.What)
			if r.Next != "" {
				fmt.Fprintf(out, "    next: %s\n", r.Next)
			}
		}
	}
}

// completePending provides shell completion for the names of all records, including those that are not ready.
func completePending(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
	var names []string
	_ = withAdmin(cmd, func(ctx context.Context, c *volumeapi.Client, _ storage.Driver) error {
		all, err := c.Records(ctx)
		for _, r := range all.Records {
			names = append(names, r.Name)
		}
		return err
	})
	return names, cobra.ShellCompDirectiveNoFileComp
}

//go:build linux

package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/csiclient"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/plural"
	"github.com/holdfast-storage/holdfast/pkg/internal/text/shell"
	"github.com/holdfast-storage/holdfast/pkg/rpc/volumeapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func volumeRollback() *cobra.Command {
	var consent destroyConsent
	var to string
	var dryRun bool
	cmd := &cobra.Command{
		Use: "rollback NAME --to SNAPSHOT", Short: "Return a volume to the content of one of its snapshots",
		Long: "The volume must not be mounted on any machine. It keeps its name, its size, its snapshots and its schedule, and gets a new ID. " +
			"The command first takes a snapshot of the present state, so another rollback undoes it.\n\n" +
			"An rbd volume is ready at once. The files of a cephfs volume are copied, which needs time and space. If the command is " +
			"interrupted, the volume is either unchanged or rolled back; repeat the command to continue.",
		Example: "  holdfast volume rollback data --to before-upgrade --dry-run",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: completeFirst(completeVolumes),
		RunE: func(cmd *cobra.Command, args []string) error {
			if to == "" {
				return fault.New(fault.Invalid, "name the snapshot with --to: `%s volume snapshot list %s` shows them", self(cmd), shell.Quote(args[0]))
			}
			return withVolume(cmd, args[0], func(ctx context.Context, c *csiclient.Client, v csiclient.Volume) error {
				s, err := rollbackSnapshot(ctx, cmd, c, v, to)
				if err != nil {
					return err
				}
				it := destroyTarget{
					what:       fmt.Sprintf("the changes to volume %q since %s (a new snapshot keeps them)", v.Name, localTime(s.Created)),
					promptText: v.Name, token: tokenOf([]string{v.ID, s.ID}),
				}
				if dryRun {
					fmt.Fprintf(cmd.ErrOrStderr(), "~ volume %s returns to snapshot %s (dry run: nothing was changed)\n", v.Name, s.Name)
					it.printNextStep(cmd)
					return nil
				}
				if err := consent.confirm(cmd, it); err != nil {
					return err
				}
				return rollBack(cmd, c, v, s)
			})
		},
	}
	cmd.Flags().StringVar(&to, "to", "", "name or ID of the `SNAPSHOT`")
	_ = cmd.RegisterFlagCompletionFunc("to", func(cmd *cobra.Command, _ []string, typed string) ([]string, cobra.ShellCompDirective) {
		return completeSnapshots(cmd, nil, typed)
	})
	cmd.Flags().StringVar(&consent.token, "token", "", tokenUsage)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would change, and print the confirmation token")
	addOutputFlag(cmd)
	return cmd
}

// rollbackSnapshot finds the snapshot, and refuses before the confirmation what the controller would refuse afterwards.
func rollbackSnapshot(ctx context.Context, cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, name string) (Snapshot, error) {
	s, err := findSnapshot(ctx, c, v.Driver, name)
	switch mounts := slices.Concat(v.Mounts, v.Missing); {
	case err != nil:
		return s, err
	case s.Volume != v.Name:
		return s, fault.New(fault.Invalid, "snapshot %s was not taken of volume %s: `%s volume clone --from-snapshot %s NEW-VOLUME` creates a "+
			"volume from it", s.Name, v.Name, self(cmd), shell.Quote(s.Name))
	case len(mounts) > 0:
		return s, fault.New(fault.Busy, "volume %s is mounted at %s: run `%s volume umount %s` first",
			v.Name, joinOrDash(mounts), self(cmd), shell.Join(volumeWords(ctx, c, v)...))
	}
	return s, requireUnattached(ctx, cmd, c, v)
}

func rollBack(cmd *cobra.Command, c *csiclient.Client, v csiclient.Volume, s Snapshot) error {
	secrets, err := c.Secrets("")
	if err != nil {
		return err
	}
	var result volumeapi.RolledBack
	request := volumeapi.RollbackRequest{ID: v.ID, Snapshot: s.ID, Secrets: secrets, NodeSecrets: c.NodeSecrets()}
	for started := time.Now(); ; {
		if result, err = c.Admin().Rollback(cmd.Context(), request); err != nil {
			return fmt.Errorf("roll volume %s back: %w", v.Name, err)
		}
		if result.Done {
			break
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "copying the snapshot's files (%s so far)\n", time.Since(started).Round(time.Second))
	}
	if v.Driver == storage.CephFS && !result.AttributesCopied {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the CSI services are of an older version, and %s: restart them with `%s up`, and repeat the "+
			"rollback\n", cephfsCopyLimits, self(cmd))
	} else if result.Inexact > 0 {
		fmt.Fprintf(cmd.ErrOrStderr(), "warning: the attributes or links of %s could not be copied; snapshot %s still has them\n",
			plural.Count(result.Inexact, "file"), s.Name)
	}
	return emit(cmd, result, nil, func(w io.Writer) {
		fmt.Fprintf(w, "volume %s has the content of snapshot %s\nits previous content is in snapshot %s, which never expires\n",
			v.Name, s.Name, result.Saved)
	})
}

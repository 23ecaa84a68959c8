package clustercmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorapi"
	"github.com/holdfast-storage/holdfast/pkg/control/coordinator/coordinatorv1"
)

func coordinatorRemoveCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove NAME", Short: "Permanently remove a coordinator from the cluster",
		Long:    "The removed coordinator no longer votes, so the remaining coordinators may tolerate fewer failures.",
		Example: "  holdfast coordinator remove c2 --yes",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if console.IsDryRun(cmd) {
				return previewCoordinatorRemoval(cmd, args[0])
			}
			if err := confirmCoordinatorRemoval(cmd, args[0]); err != nil {
				return err
			}
			return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
				_, err := coordinatorapi.Call(ctx, c,
					func(ctx context.Context, api coordinatorapi.Member, o ...coordinatorapi.CallOption) (*coordinatorv1.Status, error) {
						return api.RemoveMember(ctx, &coordinatorv1.RemoveMemberRequest{Name: args[0]}, o...)
					})
				return err
			})
		},
	}
	cmd.Flags().Bool("yes", false, console.YesUsage)
	console.AddDryRunFlag(cmd)
	return cmd
}

func confirmCoordinatorRemoval(cmd *cobra.Command, name string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	if console.IsInteractive(cmd) {
		if err := previewCoordinatorRemoval(cmd, name); err != nil || console.AgreesToPreview(cmd) {
			return err
		}
	}
	return fault.New(fault.Precondition,
		"without %s, the remaining coordinators may tolerate fewer failures: to remove it, repeat the command with --yes", name)
}

func previewCoordinatorRemoval(cmd *cobra.Command, name string) error {
	return connect.WithCoordinators(cmd, func(ctx context.Context, c *coordinatorapi.Client) error {
		v, err := queryMembers(ctx, c)
		if err != nil {
			return err
		}
		found, responding := false, 0
		for _, m := range v.Members {
			if m.Name == name {
				found = true
			} else if m.Error == "" {
				responding++
			}
		}
		if !found {
			return fault.New(fault.NotFound, "there is no coordinator %s: `%s coordinator status` lists them", name, console.Self(cmd))
		}
		rest := len(v.Members) - 1
		fmt.Fprintf(cmd.OutOrStdout(), "~ remove coordinator %s\n  remaining coordinators: %d; responding: %d; needed for a quorum: %d\n",
			name, rest, responding, rest/2+1)
		return nil
	})
}

package bucketcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func bucketDelete() *cobra.Command {
	var consent console.DestroyConsent
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a bucket", Args: cobra.ExactArgs(1),
		Example: "  holdfast bucket delete holidays",
		Long: "An empty bucket is deleted at once. If the bucket contains objects, the command shows what would be destroyed and asks for " +
			"its name. In a script, confirm with the --token that --dry-run prints.",
		RunE: func(cmd *cobra.Command, args []string) error {
			return WithStore(cmd, func(ctx context.Context, store *s3.Store) error {
				b, err := store.Bucket(ctx, args[0])
				if err = cmp.Or(err, s3.RequireIntact(b)); err != nil {
					return err
				}
				what := fmt.Sprintf("bucket %q with %d objects (%s)", b.Name, b.Objects, b.Bytes)
				if b.Objects == 0 {
					what = fmt.Sprintf("bucket %q with earlier versions of objects, or unfinished uploads", b.Name)
				}
				it := console.DestroyTarget{What: what, PromptText: b.Name, Token: b.ID}
				if console.IsDryRun(cmd) {
					fmt.Fprintf(cmd.OutOrStdout(), "- bucket %s (objects: %d, %s)\n", b.Name, b.Objects, b.Bytes)
					fmt.Fprintln(cmd.ErrOrStderr(), "nothing was done; an empty bucket needs no token")
					it.What = fmt.Sprintf("bucket %q and everything in it", b.Name) // only a deletion reveals unfinished uploads
					it.PrintNextStep(cmd)
					return nil
				}
				err = store.DeleteBucket(ctx, b.Name, false)
				if !errors.Is(err, fault.Precondition) {
					return err
				}
				if err := consent.Confirm(cmd, it); err != nil {
					return err
				}
				return store.DeleteBucket(ctx, b.Name, true)
			})
		},
	}
	consent.AddFlags(cmd)
	console.AddDryRunFlag(cmd)
	return cmd
}

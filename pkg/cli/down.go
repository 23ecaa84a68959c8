package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/internal/shell"
	"github.com/holdfast-storage/holdfast/pkg/objectstore"
	"github.com/holdfast-storage/holdfast/pkg/rpc/localapi"
	"github.com/holdfast-storage/holdfast/pkg/storage"
)

func downCommand() *cobra.Command {
	var consent destroyConsent
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the single-machine cluster",
		Long: "The data stays in --data-dir, and `holdfast up` starts the same cluster again. With --wipe, the command also removes the " +
			"cluster with all its data; this needs the token that `holdfast down --wipe --dry-run` prints.",
		Example: "  holdfast down\n  holdfast down --wipe --dry-run",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runDown(cmd, consent) },
	}
	cmd.Flags().Bool("force", false,
		"stop even while volumes are mounted; programs that use them get I/O errors, and the next \"holdfast up\" mounts them again")
	cmd.Flags().Bool("wipe", false, "remove the cluster and all its data")
	cmd.Flags().Bool("dry-run", false, "only show what would be done, and print the confirmation token for --wipe")
	consent.addFlags(cmd)
	return cmd
}

func runDown(cmd *cobra.Command, consent destroyConsent) error {
	dir, err := dataDir(cmd)
	if err != nil {
		return err
	}
	var request localapi.DownRequest
	request.Force, _ = cmd.Flags().GetBool("force")
	request.Wipe, _ = cmd.Flags().GetBool("wipe")
	id, err := localapi.ReadIdentity(dir)
	if err != nil {
		return err
	}
	all := destroyTarget{promptText: dir, token: id.FSID} // the user types the directory's name to confirm
	if request.Wipe {
		all.what = clusterContents(cmd, dir)
	}
	if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
		if request.Wipe {
			fmt.Fprintf(cmd.ErrOrStderr(), "- the cluster in %s would be destroyed (dry run: nothing was done)\n", dir)
			all.printNextStep(cmd)
		} else {
			fmt.Fprintf(cmd.ErrOrStderr(), "~ the cluster in %s would stop (dry run: nothing was done)\n", dir)
		}
		return nil
	}
	if request.Wipe {
		if err := consent.confirm(cmd, all); err != nil {
			return err
		}
	}
	show := newProgress(cmd.ErrOrStderr())
	err = localapi.NewClient(dir).Down(cmd.Context(), request, show.event)
	if errors.Is(err, fault.Unavailable) {
		if err = startSupervisor(cmd.Context(), stopArgs(dir, request), false, show.event); err == nil {
			err = localapi.AwaitEnd(cmd.Context(), dir)
		}
	}
	show.close()
	if err != nil {
		return err
	}
	if needsUnit(cmd.Context(), dir) { // otherwise `systemctl start` would do nothing
		switchUnit(cmd.Context(), "stop", cmd.ErrOrStderr())
	}
	if request.Wipe {
		fmt.Fprintf(cmd.ErrOrStderr(), "down: the cluster in %s and its data were removed\n", dir)
	} else {
		fmt.Fprintf(cmd.ErrOrStderr(), "down: the data is kept in %s\nnext: holdfast up --data-dir %s starts the cluster again\n",
			dir, shell.Quote(dir))
	}
	return nil
}

func stopArgs(dir string, request localapi.DownRequest) []string {
	args := []string{"standalone", "--data-dir", dir, "--stop"}
	if request.Force {
		args = append(args, "--force")
	}
	if request.Wipe {
		args = append(args, "--wipe")
	}
	return args
}

// clusterContents describes the data that `down --wipe` destroys.
func clusterContents(cmd *cobra.Command, dir string) string {
	status, err := localapi.NewClient(dir).Status(cmd.Context())
	if err != nil {
		return fmt.Sprintf("the cluster in %s and all its volumes and buckets (they cannot be counted while the cluster is down)", dir)
	}
	what := fmt.Sprintf("the cluster in %s with its %s RBD and %s CephFS volumes",
		dir, count(status.Volumes.RBD), count(status.Volumes.CephFS))
	hadGateway := slices.ContainsFunc(status.Pools, func(p localapi.Pool) bool { return slices.Contains(p.Applications, "rgw") })
	if status.S3 == nil && !hadGateway {
		return what
	}
	var buckets []objectstore.Bucket
	err = withStore(cmd, func(ctx context.Context, store *objectstore.Store) (err error) {
		ctx, cancel := context.WithTimeout(ctx, countBucketsTimeout)
		defer cancel()
		buckets, err = store.Buckets(ctx, "")
		return err
	})
	if err != nil {
		return what + ", and all its buckets (the S3 gateway does not respond, so they cannot be counted)"
	}
	return what + ", and " + describeBuckets(buckets)
}

const countBucketsTimeout = 10 * time.Second

// describeBuckets summarizes the buckets, giving their total size and the names of the largest ones.
func describeBuckets(buckets []objectstore.Bucket) string {
	const named = 10
	if len(buckets) == 0 {
		return "no buckets"
	}
	slices.SortStableFunc(buckets, func(a, b objectstore.Bucket) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var total storage.Bytes
	var names []string
	for i, b := range buckets {
		if total += b.Bytes; i < named {
			names = append(names, fmt.Sprintf("%s: %s", b.Name, b.Bytes))
		}
	}
	if len(buckets) > named {
		names = append(names, fmt.Sprintf("%d more", len(buckets)-named))
	}
	if len(buckets) == 1 {
		return fmt.Sprintf("its bucket (%s)", names[0])
	}
	return fmt.Sprintf("its %d buckets totaling %s (%s)", len(buckets), total, strings.Join(names, ", "))
}

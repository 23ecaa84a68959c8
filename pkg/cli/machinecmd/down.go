package machinecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/jsonrpc"
	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/base/storage"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/s3"
	"github.com/holdfast-storage/holdfast/pkg/cli/bucketcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/health"
	"github.com/holdfast-storage/holdfast/pkg/health/codes"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
	"github.com/holdfast-storage/holdfast/pkg/share/shareapi"
)

// DownCommand returns `holdfast down`.
func DownCommand() *cobra.Command {
	var consent console.DestroyConsent
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop the cluster, or this machine's part of it",
		Long: "The data stays in --data-dir, and `holdfast up` starts the same cluster again. With --wipe, the command also removes the " +
			"cluster with all its data; this needs a confirmation, or the token that `holdfast down --wipe --dry-run` prints. It does not " +
			"erase the disks of OSDs.\n\n" +
			"In a cluster of several machines, the command stops this machine, unless the others need it. --all stops all machines.",
		Example: "  holdfast down\n  holdfast down --wipe --dry-run",
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return runDown(cmd, consent) },
	}
	cmd.Flags().Bool("force", false,
		"stop even while volumes are mounted, other machines need this one, or an OSD runs on a deleted file; programs that use the volumes "+
			"get I/O errors, and the next \"holdfast up\" mounts them again")
	cmd.Flags().Bool("all", false, "stop all machines of the cluster")
	cmd.Flags().Bool("wipe", false, "remove the cluster and all its data")
	cmd.Flags().Bool("dry-run", false, "only show what would be done, and print the confirmation token for --wipe")
	consent.AddFlags(cmd)
	return cmd
}

func runDown(cmd *cobra.Command, consent console.DestroyConsent) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	var request supervisorapi.DownRequest
	request.Force, _ = cmd.Flags().GetBool("force")
	request.Wipe, _ = cmd.Flags().GetBool("wipe")
	request.All, _ = cmd.Flags().GetBool("all")
	id, err := config.ReadIdentity(dir)
	if err != nil {
		return err
	}
	all := console.DestroyTarget{PromptText: dir, Token: id.FSID} // the user types the directory's name to confirm
	subject := "the cluster in " + dir
	switch {
	case id.Client != "":
		// the cluster's token must stay different
		subject, all.Token = "client "+id.Client+" in "+dir, console.TokenOf([]string{id.FSID, id.Client})
		all.What = subject + " with its keys and its passphrase (its volumes stay in the cluster, but encrypted ones are lost unless you " +
			"have a file from `holdfast keys export`)"
	case id.Member != "" && !request.All:
		subject, all.Token = "machine "+id.Member+" in "+dir, console.TokenOf([]string{id.FSID, id.Member, "member"})
		all.What = subject + " with its keys, its monitor and the OSDs in its files (if it is the last machine, all data of the cluster)"
	case request.Wipe:
		all.What = clusterContents(cmd, dir) + clientContents(cmd.Context(), dir)
	}
	if request.Wipe && id.Client == "" {
		connect.WarnOfBackupPasswords(cmd, dir)
	}
	if id.Client == "" {
		warnOfClients(cmd, dir, id.Member, request.All)
	}
	if console.IsDryRun(cmd) {
		previewDown(cmd, subject, request.Wipe, all)
		return nil
	}
	if request.Wipe {
		if err := confirmWipe(cmd, dir, consent, all); err != nil {
			return err
		}
	}
	hasDisks := id.Member != "" || hasOSDsOnDisks(dir)
	show := console.NewProgress(cmd.ErrOrStderr())
	err = stopCluster(cmd, dir, id, request, show.Event)
	show.Close()
	if err != nil {
		return err
	}
	if needsUnit(cmd.Context(), dir) { // otherwise `systemctl start` would do nothing
		switchUnit(cmd.Context(), "stop", cmd.ErrOrStderr())
	}
	reportDown(cmd, dir, id, request)
	if request.Wipe && hasDisks {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: the disks of OSDs were not erased, and their data can still be read. `%s disks wipe DISK` frees "+
			"a disk; overwrite all of it before you give it away\n", console.Self(cmd))
	}
	return nil
}

// hasOSDsOnDisks reports whether an OSD's data is outside the data directory.
func hasOSDsOnDisks(dir string) bool {
	blocks, _ := fs.Glob(os.DirFS(dir), "osd.*/"+config.BlockFile) // fails only for a bad pattern
	return slices.ContainsFunc(blocks, func(block string) bool {
		_, err := os.Readlink(filepath.Join(dir, block))
		return err == nil
	})
}

func previewDown(cmd *cobra.Command, subject string, wipe bool, all console.DestroyTarget) {
	const note = "note: only the real command checks for mounted volumes, machines that need this one, and replaced files of OSDs\n"
	if !wipe {
		fmt.Fprintf(cmd.ErrOrStderr(), "~ %s would stop (dry run: nothing was done)\n"+note, subject)
		return
	}
	fmt.Fprintf(cmd.ErrOrStderr(), "- %s would be destroyed (dry run: nothing was done)\n"+note, subject)
	all.PrintNextStep(cmd)
}

// stopCluster passes the request to the running supervisor, or starts one only for the stop.
func stopCluster(
	cmd *cobra.Command, dir string, id config.Identity, request supervisorapi.DownRequest, progress func(supervisorapi.Event),
) error {
	err := supervisorapi.NewClient(dir).Down(cmd.Context(), request, progress)
	switch {
	case err == nil && request.Wipe && !supervisorapi.IsWiped(dir): // the supervisor was already stopping, and has only finished that stop
	case !errors.Is(err, fault.Unavailable):
		return err
	case id.Member != "" && request.All:
		return fault.New(fault.Unavailable, "--all needs a running machine: run it on another one, or run `%s up` first", console.Self(cmd))
	}
	if err := startSupervisor(cmd.Context(), stopArgs(dir, request), false, progress); err != nil {
		return err
	}
	return supervisorapi.AwaitEnd(cmd.Context(), dir)
}

// warnOfClients names the clients that are connected. It neither refuses nor waits long, because `down` also runs at shutdown.
func warnOfClients(cmd *cobra.Command, dir, member string, all bool) {
	ctx, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
	defer cancel()
	stopsCluster := member == "" || all
	var shares shareapi.Overview
	var calls sync.WaitGroup
	calls.Go(func() {
		shares, _ = shareapi.List.Call(ctx, jsonrpc.NewUnixClient(supervisorapi.Socket(dir)), jsonrpc.None{})
	})
	var clients []statusapi.ClientInfo
	if stopsCluster {
		clients, _ = listClients(ctx, dir)
	}
	calls.Wait()
	if stopsCluster || shares.Machine == member {
		for _, line := range shares.Connections() {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: these lose their connections and locks: %s\n", line)
		}
	}
	for _, c := range clients {
		if len(c.Machines) > 0 {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: client %s is connected from %s: its volumes do not work while the cluster is down\n",
				c.Name, strings.Join(c.Machines, ", "))
		}
	}
}

// confirmWipe asks for the confirmation, but refuses to remove the only passphrase of volumes that would outlive a client.
func confirmWipe(cmd *cobra.Command, dir string, consent console.DestroyConsent, all console.DestroyTarget) error {
	if id, _ := config.ReadIdentity(dir); id.Client != "" {
		status, err := connect.CurrentStatus(cmd.Context(), dir)
		if err == nil && slices.ContainsFunc(status.Checks, func(c health.Check) bool { return c.Code == string(codes.KeysNotExported) }) {
			return fault.New(fault.Precondition, "nothing was removed, because encrypted volumes may need this machine's passphrase: "+
				"run `%s keys export FILE` first, or delete those volumes", console.Self(cmd))
		}
	}
	return consent.Confirm(cmd, all)
}

func reportDown(cmd *cobra.Command, dir string, id config.Identity, request supervisorapi.DownRequest) {
	switch w, wiped := cmd.ErrOrStderr(), request.Wipe; {
	case id.Member != "" && wiped && !request.All:
		fmt.Fprintf(w, "down: the files of machine %s in %s were removed\n", id.Member, dir)
	case id.Member != "" && wiped:
		fmt.Fprintf(w, "down: the cluster in %s was removed from all machines that responded\n", dir)
	case id.Member != "" && request.All:
		fmt.Fprintln(w, "down: the data is kept\nnext: `holdfast up` on each machine, in any order, starts the cluster again")
	case id.Member != "":
		fmt.Fprintf(w, "down: machine %s has stopped\nnext: %s up starts it again\n", id.Member, console.Self(cmd))
	case id.Client != "" && wiped:
		fmt.Fprintf(w, "down: client %s and its passphrase were removed from this machine; its volumes stay in the cluster\n", id.Client)
	case id.Client != "":
		fmt.Fprintf(w, "down: client %s has stopped\nnext: %s up starts it again\n", id.Client, console.Self(cmd))
	case wiped:
		fmt.Fprintf(w, "down: the cluster in %s was removed\n", dir)
	default:
		fmt.Fprintf(w, "down: the data is kept in %s\nnext: holdfast up --data-dir %s starts the cluster again\n", dir, shell.Quote(dir))
	}
}

func stopArgs(dir string, request supervisorapi.DownRequest) []string {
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
	status, err := supervisorapi.NewClient(dir).Status(cmd.Context())
	if err != nil {
		return fmt.Sprintf("the cluster in %s and all its volumes and buckets (they cannot be counted while the cluster is down)", dir)
	}
	what := fmt.Sprintf("the cluster in %s with its %s RBD and %s CephFS volumes",
		dir, console.Count(status.Volumes.RBD), console.Count(status.Volumes.CephFS))
	hadGateway := slices.ContainsFunc(status.Pools, func(p statusapi.Pool) bool { return slices.Contains(p.Applications, "rgw") })
	if status.S3 == nil && !hadGateway {
		return what
	}
	var buckets []s3.Bucket
	err = bucketcmd.WithStore(cmd, func(ctx context.Context, store *s3.Store) (err error) {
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

// clientContents continues the text of clusterContents with the clients, whose volumes the cluster's own counts do not include.
func clientContents(ctx context.Context, dir string) string {
	clients, err := listClients(ctx, dir)
	var names []string
	for _, c := range clients {
		names = append(names, c.Name)
	}
	switch {
	case err != nil && !errors.Is(err, jsonrpc.ErrNotRunning): // a cluster that is down is already described as a whole
		return ", and all volumes of its clients (which cannot be listed)"
	case len(names) > 0:
		return ", and all volumes of its clients (" + strings.Join(names, ", ") + ")"
	}
	return ""
}

const countBucketsTimeout = 10 * time.Second

// describeBuckets summarizes the buckets, giving their total size and the names of the largest ones.
func describeBuckets(buckets []s3.Bucket) string {
	const named = 10
	if len(buckets) == 0 {
		return "no buckets"
	}
	slices.SortStableFunc(buckets, func(a, b s3.Bucket) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var total storage.Bytes
	var names []string
	for i, b := range buckets {
		total += b.Bytes
		if i < named {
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

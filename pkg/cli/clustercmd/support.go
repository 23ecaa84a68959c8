package clustercmd

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/base/plural"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/support"
	"github.com/holdfast-storage/holdfast/pkg/health/statusapi"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubectl"
	"github.com/holdfast-storage/holdfast/pkg/kube/kubesupport"
	"github.com/holdfast-storage/holdfast/pkg/machine/supervisorapi"
)

// SupportCommand returns `holdfast support`.
func SupportCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "support [FILE]", Short: "Write an archive for a bug report, without keys or passphrases",
		Long: "The archive has versions, the status, plans, the inventory of disks, Ceph's maps and recent logs. FILE is a new file " +
			"that only you can read; the default is holdfast-support-TIME.tar.gz in the current directory. The command changes nothing " +
			"in the cluster, and sends nothing anywhere.\n\n" +
			"It also works if the cluster is down. It then lists what it could not collect, on the terminal and in the archive's MISSING.txt, and " +
			"the exit status is still 0.\n\n" +
			"Keys, passphrases and tokens are removed. Host names, addresses, serial numbers and the names of volumes and buckets remain: " +
			"read the archive before you publish it.",
		Example: "  holdfast support\n  holdfast support /tmp/report.tar.gz --timeout 1m\n  kubectl holdfast support",
		Args:    cobra.MaximumNArgs(1), RunE: runSupportHere,
	}
	console.AddOutputFlag(cmd)
	cmd.Flags().Duration("timeout", 5*time.Minute, "stop collecting after this time, and write the archive with what was collected")
	return console.WithKubernetes(cmd, runSupportOnKubernetes)
}

func runSupportHere(cmd *cobra.Command, args []string) error {
	dir, err := connect.DataDir(cmd)
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the path of this executable: %w", err)
	}
	offline, err := supervisorapi.Offline(dir) // a damaged directory is still worth collecting
	isDown := err == nil && offline.State == statusapi.StateDown
	source, err := support.Machine{Dir: dir, Holdfast: program, Runner: command.System{}, IsDown: isDown}.Source()
	if err != nil {
		return err
	}
	return writeSupport(cmd, args, source)
}

func runSupportOnKubernetes(cmd *cobra.Command, client kubectl.Client, args []string) error {
	source, err := kubesupport.Collect(cmd.Context(), client)
	if err != nil {
		return err
	}
	source.Groups = append(source.Groups, support.Group{{Name: "status.txt", Get: func(ctx context.Context, w io.Writer) error {
		status, err := readKubernetesStatus(ctx, client)
		if err == nil {
			status.print(w, client)
		}
		return err
	}}})
	return writeSupport(cmd, args, source)
}

func writeSupport(cmd *cobra.Command, args []string, source support.Source) error {
	limit, _ := cmd.Flags().GetDuration("timeout")
	if limit <= 0 {
		return fault.New(fault.Invalid, "--timeout must be a positive duration such as 2m, not %s", limit)
	}
	if format, _ := cmd.Flags().GetString("output"); format != "json" && format != "yaml" {
		if err := console.Emit(cmd, nil, nil, func(io.Writer) {}); err != nil { // reject an unknown output format before collecting
			return err
		}
	}
	path := "holdfast-support-" + time.Now().UTC().Format("20060102-150405") + ".tar.gz"
	if len(args) > 0 {
		path = args[0]
	}
	source.Version = cmd.Root().Version
	fmt.Fprintf(cmd.ErrOrStderr(), "collecting for at most %s\n", limit)
	result, err := support.Write(cmd.Context(), path, source, limit)
	if err != nil {
		return err
	}
	return console.Emit(cmd, result, nil, func(w io.Writer) {
		fmt.Fprintf(w, "wrote %s with %s\n", result.Path, plural.Count(result.Files, "file"))
		if len(result.Missing) > 0 {
			fmt.Fprintf(w, "\nnot collected, or incomplete:\n%s\n", result.MissingText())
		}
		fmt.Fprintln(w,
			"Keys, passphrases and tokens were removed; names, addresses and serial numbers were not. Review the archive before you share it.")
	})
}

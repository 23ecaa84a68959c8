// Command holdfastd is the daemon. Each process has one role.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/ceph"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

// version is set by the linker.
var version = "dev"

func main() { os.Exit(run()) }

func run() int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := newRoot().ExecuteContext(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		return 1
	}
	return 0
}

// newRoot returns the command tree, with one command per role.
func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use: "holdfastd", Short: "Holdfast's services, one per process",
		Long:    "`holdfast up`, systemd or Kubernetes starts these processes. Users run `holdfast`.",
		Version: manual.Version(version), SilenceUsage: true, SilenceErrors: true,
	}
	flags := root.PersistentFlags()
	flags.String("log-format", "text", "log format: text or json")
	flags.String("log-level", "info", "log level: debug, info, warn or error")
	flags.BoolP("help", "h", false, "show help for the command")
	root.Flags().BoolP("version", "v", false, "show the version of this program")
	root.AddCommand(csiCommand(), probeCommand(), attachCommand(), standaloneCommand(), machineRescueCommand(), agentCommand(),
		coordinatorCommand(), cephCommand(), operatorCommand(), restartCommand(), uiCommand(), sharesCommand(), takeoverCommand(),
		clusterVersionCommand())
	root.CompletionOptions.DisableDefaultCmd = true
	manual.Install(root)
	return root
}

// dialer connects to Ceph clusters until it is closed.
type dialer interface {
	ceph.Dialer
	Close()
}

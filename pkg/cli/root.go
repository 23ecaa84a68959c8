// Package cli has the commands of the program holdfast, one file for each group. It is
// pure Go, and talks to Holdfast's services over their sockets. Commands write data to
// stdout, and progress, questions and hints to stderr. If a command succeeds, the exit
// status is 0. The package must not import a library of Ceph.
package cli

import (
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/manual"
)

// Streams are the standard input, output and error of a command.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// ExitCode is an error that ends the program with an exit status of its own. Other errors end it with 1.
type ExitCode struct {
	Code int
	Err  error
}

func (e *ExitCode) Error() string { return e.Err.Error() }
func (e *ExitCode) Unwrap() error { return e.Err }

// CodeOf returns the exit status for err.
func CodeOf(err error) int {
	var exit *ExitCode
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	default:
		return 1
	}
}

// Where the single-machine cluster is, unless --data-dir or the variable says otherwise.
const (
	defaultDataDir  = "/var/lib/holdfast"
	dataDirVariable = "HOLDFAST_DATA_DIR"
)

// self is how a hint calls this program again for the same cluster.
func self(cmd *cobra.Command) string {
	if dir, _ := cmd.Flags().GetString("data-dir"); dir != defaultDataDir {
		return "holdfast --data-dir " + dir
	}
	return "holdfast"
}

// New builds the command tree.
func New(streams Streams, version string) *cobra.Command {
	root := &cobra.Command{
		Use:   "holdfast",
		Short: "Ceph on the disks you have, for Kubernetes and for a single machine",
		Long: "`holdfast up` starts a whole Ceph cluster on this machine. The same program works on the volumes, disks and plans of larger clusters, and it is also installed as " +
			"kubectl-holdfast.",
		Example:       "  holdfast up\n  holdfast volume create data --size 10GiB\n  holdfast volume mount data /mnt/data\n  holdfast status",
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	root.SetIn(streams.In)
	root.SetOut(streams.Out)
	root.SetErr(streams.Err)
	flags := root.PersistentFlags()
	flags.String("data-dir", defaultDataDir, "directory of the single-machine cluster; $"+dataDirVariable+" sets another default")
	flags.BoolP("help", "h", false, "show what the command does")
	root.Flags().BoolP("version", "v", false, "show the version of this program")
	if dir := os.Getenv(dataDirVariable); dir != "" {
		_ = flags.Lookup("data-dir").Value.Set(dir) // text is never refused
	}
	root.AddGroup(groups...)
	addGroup(root, groupCluster, preflightCommand(), upCommand(), downCommand(), statusCommand(), explainCommand(), nodesCommand(), poolCommand(), coordinatorCommand())
	addGroup(root, groupVolumes, volumeCommand(), bucketCommand(), imageCommand())
	addGroup(root, groupDisks, disksCommand(), osdCommand(), agentCommand())
	addGroup(root, groupPlans, alsoOnKubernetes(planCommand()), policyCommand())
	addGroup(root, groupCalculators, layoutCommand(), placementCommand(), crushCommand())
	help := manual.HelpCommand("holdfast help volume create")
	addGroup(root, groupProgram, help)
	root.SetHelpCommand(help)
	manual.AddCompletion(root, groupProgram)
	manual.Install(root)
	return root
}

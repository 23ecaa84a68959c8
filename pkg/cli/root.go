// Package cli implements the commands of the holdfast program, with one file per command group. It is pure Go, and talks to Holdfast's
// services over their sockets. Commands write data to stdout, and progress, questions and hints to stderr. If a command succeeds, the exit
// status is 0. The package must not import any Ceph library.
//
// The commands for images and the calculators also build for Windows and macOS. All other files have the build tag linux, and
// commands_other.go replaces their commands.
package cli

import (
	"errors"
	"io"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/shell"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

// Streams are the standard input, output and error of a command.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

// ExitCode is an error with its own exit status. Other errors exit with 1.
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

// The default data directory, and the environment variable that overrides it.
const (
	defaultDataDir  = "/var/lib/holdfast"
	dataDirVariable = "HOLDFAST_DATA_DIR"
)

// self returns the start of a command line that runs this program on the same cluster. It is used in hints.
func self(cmd *cobra.Command) string {
	if dir, _ := cmd.Flags().GetString("data-dir"); dir != defaultDataDir {
		return "holdfast --data-dir " + shell.Quote(dir)
	}
	return "holdfast"
}

// New builds the command tree.
func New(streams Streams, version string) *cobra.Command {
	root := &cobra.Command{
		Use:           "holdfast",
		Short:         "Run Ceph on your existing disks, with or without Kubernetes",
		Example:       "  holdfast up\n  holdfast volume create data --size 10GiB\n  holdfast volume mount data /mnt/data\n  holdfast status",
		Version:       version,
		SilenceUsage:  true,
		SilenceErrors: true,
	}
	if runtime.GOOS != "linux" {
		root.Long = "On this system, holdfast converts and grows virtual disks, and calculates RAID layouts and Ceph's data placement."
		root.Example = "  holdfast image convert disk.vmdk disk.vdi\n  holdfast layout plan --disks 4TB,4TB,8TB"
	}
	root.SetIn(streams.In)
	root.SetOut(streams.Out)
	root.SetErr(streams.Err)
	flags := root.PersistentFlags()
	flags.String("data-dir", defaultDataDir, "the cluster's directory on this machine; $"+dataDirVariable+" overrides the default")
	flags.BoolP("help", "h", false, "show help for the command")
	root.Flags().BoolP("version", "v", false, "show the version of this program")
	if dir := os.Getenv(dataDirVariable); dir != "" {
		_ = flags.Lookup("data-dir").Value.Set(dir) // setting a string flag cannot fail
	}
	root.AddGroup(groups...)
	addGroup(root, groupDaily, statusCommand(), explainCommand(), clusterOnly(uiCommand()), volumeCommand(), clusterOnly(shareCommand()),
		clusterOnly(backupCommand()), clusterOnly(bucketCommand()), disksCommand())
	addGroup(root, groupSetup, preflightCommand(), upCommand(), downCommand(), clusterOnly(inviteCommand()), joinCommand(),
		clusterOnly(nodesCommand()), clusterOnly(osdCommand()), clusterOnly(poolCommand()), addPlanNamespaceFlag(planCommand()),
		clientCommand(), clusterOnly(mirrorCommand()), notifyCommand(), keysCommand(), clusterOnly(upgradeCommand()))
	addGroup(root, groupRare, clusterOnly(leaveCommand()), rescueCommand(), clusterOnly(networkCommand()), supportCommand(),
		watchdogCommand(), clusterOnly(benchCommand()), clusterOnly(coordinatorCommand()), agentCommand(), clusterOnly(policyCommand()))
	for _, tool := range cephToolCommands() {
		addGroup(root, groupRare, clusterOnly(tool))
	}
	addGroup(root, groupTools, imageCommand(), layoutCommand(), placementCommand(), crushCommand(), convertCommand(), takeoverCommand())
	help := manual.HelpCommand("holdfast help volume create")
	addGroup(root, groupProgram, help, withCephVersions(versionCommand()))
	root.SetHelpCommand(help)
	manual.AddCompletion(root, groupProgram)
	addSpellings(root)
	manual.Install(root)
	return root
}

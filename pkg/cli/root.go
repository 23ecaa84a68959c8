// Package cli builds the command tree of the holdfast program from the packages in its folder, one for each subject. They are pure Go, talk
// to Holdfast's services over their sockets, and must not import any Ceph library. Commands write data to stdout, and progress, questions
// and hints to stderr. If a command succeeds, the exit status is 0.
//
// Only console, imagecmd, calccmd and kubecmd also build for Windows and macOS; commands_other.go replaces the other commands there.
package cli

import (
	"io"
	"os"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/calccmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/imagecmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/kubecmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/manual"
)

// Streams are the standard input, output and error of a command.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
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
	flags.String("data-dir", console.DefaultDataDir, "the cluster's directory on this machine; $"+
		console.DataDirVariable+" overrides the default")
	flags.BoolP("help", "h", false, "show help for the command")
	root.Flags().BoolP("version", "v", false, "show the version of this program")
	if dir := os.Getenv(console.DataDirVariable); dir != "" {
		_ = flags.Lookup("data-dir").Value.Set(dir) // setting a string flag cannot fail
	}
	root.AddGroup(groups...)
	addLinuxCommands(root)
	addGroup(root, groupTools, imagecmd.ImageCommand(), calccmd.LayoutCommand(), calccmd.PlacementCommand(), calccmd.CrushCommand(),
		kubecmd.ConvertCommand(), kubecmd.TakeoverCommand())
	help := manual.HelpCommand("holdfast help volume create")
	addGroup(root, groupProgram, help, withCephVersions(versionCommand()))
	root.SetHelpCommand(help)
	manual.AddCompletion(root, groupProgram)
	addSpellings(root)
	manual.Install(root)
	return root
}

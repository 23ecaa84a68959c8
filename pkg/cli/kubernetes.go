package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// NewPlugin builds the command tree of `kubectl holdfast`. It is the same tree that New builds, except that status, support, ui and some
// others work on Kubernetes unless the user names a data directory.
func NewPlugin(streams Streams, version string) *cobra.Command {
	root := New(streams, version)
	root.Annotations = map[string]string{console.PluginAnnotation: "true"}
	for _, cmd := range root.Commands() {
		if cmd.GroupID != groupTools && cmd.GroupID != groupProgram && cmd.Name() != "explain" {
			markLocalCommands(cmd)
		}
	}
	return root
}

// markLocalCommands marks in the help the commands that cannot reach a cluster on Kubernetes, and reports whether cmd is one.
func markLocalCommands(cmd *cobra.Command) (isLocal bool) {
	flag := cmd.Flag("namespace") // some local commands have one for the objects that they print
	isLocal = flag == nil || !strings.HasPrefix(flag.Usage, "operate on the CephCluster")
	for _, sub := range cmd.Commands() {
		isLocal = markLocalCommands(sub) && isLocal
	}
	if isLocal {
		cmd.Short = "[this machine] " + cmd.Short
	}
	return isLocal
}

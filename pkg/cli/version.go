package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

// versions is the output of `holdfast version`. Each of Ceph's versions has either a value or an error, unless it does not apply.
type versions struct {
	Holdfast       string   `json:"holdfast"`
	Installed      string   `json:"ceph_installed,omitempty"`
	InstalledError string   `json:"ceph_installed_error,omitempty"`
	Running        []string `json:"ceph_running,omitempty"` // several during an upgrade
	RunningError   string   `json:"ceph_running_error,omitempty"`
}

func versionCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "version", Short: "Show the versions of Holdfast and Ceph", Args: cobra.NoArgs,
		Long: "The command shows the version of this program, of Ceph's packages on this machine, and of the cluster's running daemons. " +
			"It also succeeds if a version of Ceph is unknown, and then shows the reason.",
		Example: "  holdfast version\n  kubectl holdfast version",
		RunE:    func(cmd *cobra.Command, _ []string) error { return versions{}.print(cmd) },
	}
	console.AddOutputFlag(cmd)
	return cmd
}

func (v versions) print(cmd *cobra.Command) error {
	v.Holdfast = cmd.Root().Version
	return console.Emit(cmd, v, nil, func(w io.Writer) {
		line := func(label, value, reason string) {
			if reason != "" {
				value = "unknown: " + reason
			}
			if value != "" {
				fmt.Fprintf(w, "%-16s%s\n", label+":", value)
			}
		}
		line("Holdfast", v.Holdfast, "")
		line("Ceph installed", v.Installed, v.InstalledError)
		line("Ceph running", strings.Join(v.Running, ", "), v.RunningError)
	})
}

//go:build !linux

package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/console"
)

func addLinuxCommands(root *cobra.Command) {
	addGroup(root, groupDaily, console.LinuxOnly("volume", "vol"))
	for group, names := range map[string]string{
		groupDaily: "status explain ui share backup bucket disks",
		groupSetup: "preflight up down invite join nodes osd pool plan client mirror notify keys upgrade",
		groupRare:  "leave rescue network support watchdog bench coordinator agent policy ceph rbd rados",
	} {
		for name := range strings.FieldsSeq(names) {
			addGroup(root, group, console.LinuxOnly(name))
		}
	}
}

// withCephVersions leaves the command unchanged, because Ceph needs Linux.
func withCephVersions(cmd *cobra.Command) *cobra.Command { return cmd }

// WithHints adds the next step to the errors that any command can have.
func WithHints(err error) error { return console.WithSudo(err) }

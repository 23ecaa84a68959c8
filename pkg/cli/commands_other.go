//go:build !linux

package cli

import (
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/fault"
)

// linuxOnly returns the replacement for a command that needs Linux. It accepts all subcommands and flags, so that the user gets the reason
// instead of a syntax error.
func linuxOnly(name string, aliases ...string) *cobra.Command {
	return &cobra.Command{
		Use: name, Aliases: aliases, Short: "Needs Linux", DisableFlagParsing: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fault.New(fault.Unsupported, "`%s` needs Linux: run it on a Linux machine; `holdfast --help` shows the commands that work here",
				cmd.CommandPath())
		},
	}
}

func preflightCommand() *cobra.Command   { return linuxOnly("preflight") }
func benchCommand() *cobra.Command       { return linuxOnly("bench") }
func upCommand() *cobra.Command          { return linuxOnly("up") }
func watchdogCommand() *cobra.Command    { return linuxOnly("watchdog") }
func downCommand() *cobra.Command        { return linuxOnly("down") }
func inviteCommand() *cobra.Command      { return linuxOnly("invite") }
func joinCommand() *cobra.Command        { return linuxOnly("join") }
func leaveCommand() *cobra.Command       { return linuxOnly("leave") }
func upgradeCommand() *cobra.Command     { return linuxOnly("upgrade") }
func rescueCommand() *cobra.Command      { return linuxOnly("rescue") }
func keysCommand() *cobra.Command        { return linuxOnly("keys") }
func networkCommand() *cobra.Command     { return linuxOnly("network") }
func statusCommand() *cobra.Command      { return linuxOnly("status") }
func uiCommand() *cobra.Command          { return linuxOnly("ui") }
func explainCommand() *cobra.Command     { return linuxOnly("explain") }
func nodesCommand() *cobra.Command       { return linuxOnly("nodes") }
func clientCommand() *cobra.Command      { return linuxOnly("client") }
func poolCommand() *cobra.Command        { return linuxOnly("pool") }
func coordinatorCommand() *cobra.Command { return linuxOnly("coordinator") }
func notifyCommand() *cobra.Command      { return linuxOnly("notify") }
func supportCommand() *cobra.Command     { return linuxOnly("support") }
func mirrorCommand() *cobra.Command      { return linuxOnly("mirror") }
func backupCommand() *cobra.Command      { return linuxOnly("backup") }
func shareCommand() *cobra.Command       { return linuxOnly("share") }
func bucketCommand() *cobra.Command      { return linuxOnly("bucket") }
func disksCommand() *cobra.Command       { return linuxOnly("disks") }
func osdCommand() *cobra.Command         { return linuxOnly("osd") }
func agentCommand() *cobra.Command       { return linuxOnly("agent") }
func planCommand() *cobra.Command        { return linuxOnly("plan") }
func policyCommand() *cobra.Command      { return linuxOnly("policy") }
func volumeCommand() *cobra.Command      { return linuxOnly("volume", "vol") }
func imageImport() *cobra.Command        { return linuxOnly("import") }
func imageExport() *cobra.Command        { return linuxOnly("export") }

func cephToolCommands() []*cobra.Command {
	return []*cobra.Command{linuxOnly("ceph"), linuxOnly("rbd"), linuxOnly("rados")}
}

// withCephVersions leaves the command unchanged, because Ceph needs Linux.
func withCephVersions(cmd *cobra.Command) *cobra.Command { return cmd }

func addPlanNamespaceFlag(plans *cobra.Command) *cobra.Command { return plans }

func clusterOnly(cmd *cobra.Command) *cobra.Command { return cmd }

// WithCephHint returns err unchanged, because the commands that run Ceph's programs need Linux.
func WithCephHint(err error) error { return err }

// isBlockDevice also accepts macOS's character devices for disks, and Windows' device paths.
func isBlockDevice(path string) bool {
	if strings.HasPrefix(path, `\\.\`) {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeDevice != 0
}

func sharesBlocks(_, _ string) bool { return false }

func (c *conversion) confirmDevice(*cobra.Command, int64) ([]string, error) {
	return nil, fault.New(fault.Unsupported, "writing to the device %s needs Linux: convert to a file whose name ends in .img, and copy that "+
		"to the device with another program", c.Path)
}

package cli

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/cli/backupcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/bucketcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/clustercmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/cli/diskcmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/machinecmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/plancmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/sharecmd"
	"github.com/holdfast-storage/holdfast/pkg/cli/volumecmd"
)

func addLinuxCommands(root *cobra.Command) {
	withCluster := func(group string, commands ...*cobra.Command) {
		for _, cmd := range commands {
			addGroup(root, group, connect.ClusterOnly(cmd))
		}
	}
	addGroup(root, groupDaily, clustercmd.StatusCommand(), clustercmd.ExplainCommand(), volumecmd.VolumeCommand(), diskcmd.DisksCommand())
	withCluster(groupDaily, clustercmd.UICommand(), sharecmd.ShareCommand(), backupcmd.BackupCommand(), bucketcmd.BucketCommand())

	addGroup(root, groupSetup, machinecmd.PreflightCommand(), machinecmd.UpCommand(), machinecmd.DownCommand(), machinecmd.JoinCommand(),
		plancmd.AddPlanNamespaceFlag(plancmd.PlanCommand()), machinecmd.ClientCommand(), clustercmd.NotifyCommand(), machinecmd.KeysCommand())
	withCluster(groupSetup, machinecmd.InviteCommand(), machinecmd.NodesCommand(), diskcmd.OSDCommand(), plancmd.PoolCommand(),
		backupcmd.MirrorCommand(), machinecmd.UpgradeCommand())

	addGroup(root, groupRare, machinecmd.RescueCommand(), clustercmd.SupportCommand(), machinecmd.WatchdogCommand(), diskcmd.AgentCommand())
	withCluster(groupRare, machinecmd.LeaveCommand(), machinecmd.NetworkCommand(), clustercmd.BenchCommand(),
		clustercmd.CoordinatorCommand(), plancmd.PolicyCommand())
	withCluster(groupRare, clustercmd.CephToolCommands()...)
}

// WithHints adds the next step to the errors that any command can have.
func WithHints(err error) error { return clustercmd.WithCephHint(console.WithSudo(err)) }

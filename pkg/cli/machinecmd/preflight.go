package machinecmd

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/cli/connect"
	"github.com/holdfast-storage/holdfast/pkg/cli/console"
	"github.com/holdfast-storage/holdfast/pkg/control/preflight"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

// PreflightCommand returns `holdfast preflight`.
func PreflightCommand() *cobra.Command {
	var root string
	var peers []string
	cmd := &cobra.Command{
		Use: "preflight", Short: "Check whether this machine can run a Ceph cluster", Args: cobra.NoArgs,
		Long: "Run it before the machine joins a cluster. It checks the kernel, kubelet, the clock, the network, disks, memory, " +
			"installed packages and leftovers of another Ceph cluster, and shows what to do. The command only reads.\n\n" +
			"  blocker  prevents a cluster from working; the exit status is 1\n  warning  should be checked\n" +
			"  unknown  could not be read, usually because root is required\n  ok\n\n" +
			"With --peer it also sends pings of full size to that address, and finds the largest packet that arrives.\n\n" +
			"deploy/preflight.yaml runs the command on the nodes of a Kubernetes cluster.",
		Example: "  holdfast preflight\n  holdfast preflight --peer 10.0.0.2 --peer 10.0.0.3\n  holdfast preflight -o json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, _ := cmd.Flags().GetString("data-dir")
			cfg := preflight.Config{
				Root: root, DataDir: dir, Holdfast: cmd.Root().Version, Runner: command.System{},
				Disks: disk.NewScanner(disk.Config{Root: root, FSID: connect.FSIDIn(filepath.Join(root, dir))}),
			}
			for _, text := range peers {
				peer, err := preflight.ParsePeer(text)
				if err != nil {
					return fmt.Errorf("--peer: %w", err)
				}
				cfg.Peers = append(cfg.Peers, peer)
			}
			findings, err := preflight.Run(cmd.Context(), cfg)
			if err != nil {
				return err
			}
			return reportPreflight(cmd, findings)
		},
	}
	cmd.Flags().StringVar(&root, "root", "/", "root directory of the machine; in a container, the directory where the host's root is mounted")
	cmd.Flags().StringArrayVar(&peers, "peer", nil,
		"IP address of another cluster machine, to test that full-size (MTU) packets reach it; can be repeated")
	console.AddOutputFlag(cmd)
	return cmd
}

// reportPreflight prints the findings, and fails if one of them is a blocker.
func reportPreflight(cmd *cobra.Command, findings []preflight.Finding) error {
	table := &console.Table{Header: []string{"CHECK", "VERDICT", "FOUND", "WHAT TO DO"}}
	var blockers []string
	count := map[preflight.Verdict]int{}
	for _, f := range findings {
		table.Rows = append(table.Rows, []string{f.Check, string(f.Verdict), f.Found, console.OrDash(f.Do)})
		count[f.Verdict]++
		if f.Verdict == preflight.Blocker {
			blockers = append(blockers, f.Check)
		}
	}
	if err := console.Emit(cmd, findings, table, nil); err != nil {
		return err
	}
	if len(blockers) > 0 {
		return fault.New(fault.Precondition, "this machine cannot run a cluster yet: %s", strings.Join(blockers, ", "))
	}
	if format, _ := cmd.Flags().GetString("output"); format == "" || format == "wide" {
		fmt.Fprintf(cmd.ErrOrStderr(), "\nNo blockers were found. Warnings: %d, unknown: %d.\n",
			count[preflight.Warning], count[preflight.Unknown])
	}
	return nil
}

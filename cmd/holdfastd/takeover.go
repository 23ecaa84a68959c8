package main

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/daemon"
	"github.com/holdfast-storage/holdfast/pkg/fault"
	"github.com/holdfast-storage/holdfast/pkg/rescue"
)

func takeoverCommand() *cobra.Command {
	var m rescue.RookStore
	cmd := &cobra.Command{
		Use: "takeover check|take|return MONITOR", Short: "Move a monitor's store between Rook and Holdfast", Args: cobra.ExactArgs(2),
		Long: "The operator runs this command during `kubectl holdfast takeover`. check changes nothing. take and return copy the store of a " +
			"stopped monitor, and can be repeated.",
		Example: "  holdfastd takeover check mon.a --rook-dir /var/lib/rook/mon-a --dir /var/lib/holdfast/FSID",
		RunE: func(_ *cobra.Command, args []string) (err error) {
			if m.Ref, err = parseDaemonName(args[1]); err != nil {
				return err
			}
			if m.Ref.Kind != daemon.Mon || m.RookDir == "" || m.Dir == "" {
				return fault.New(fault.Invalid, "name a monitor, and set --rook-dir and --dir")
			}
			return m.Run(args[0])
		},
	}
	cmd.Flags().StringVar(&m.RookDir, "rook-dir", "", "Rook's directory of the monitor, which has the store as its subdirectory data")
	cmd.Flags().StringVar(&m.Dir, "dir", "", "Holdfast's directory of the cluster on this node")
	cmd.Flags().IntVar(&m.Owner, "owner", 0, "for take: ID of the user and the group that own the copy")
	return cmd
}

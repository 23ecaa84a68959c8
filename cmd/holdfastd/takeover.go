package main

import (
	"strconv"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/base/command"
	"github.com/holdfast-storage/holdfast/pkg/base/fault"
	"github.com/holdfast-storage/holdfast/pkg/ceph/config"
	"github.com/holdfast-storage/holdfast/pkg/ceph/osd"
	"github.com/holdfast-storage/holdfast/pkg/ceph/rescue"
	"github.com/holdfast-storage/holdfast/pkg/disk"
)

func takeoverCommand() *cobra.Command {
	var m rescue.RookStore
	var devices []string
	e := osd.RookEncryption{Runner: command.System{}}
	cmd := &cobra.Command{
		Use: "takeover check|take|return DAEMON", Short: "Move a monitor's store or an encrypted OSD between Rook and Holdfast",
		Long: "The operator runs this command during `kubectl holdfast takeover`. check changes nothing of Rook's. take and return copy the " +
			"store of a stopped monitor, or label the LUKS header of a stopped OSD. They can be repeated.",
		Example: "  holdfastd takeover check mon.a --rook-dir /var/lib/rook/mon-a --dir /var/lib/holdfast/FSID", Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if m.Ref, err = parseDaemonName(args[1]); err != nil {
				return err
			}
			if m.Ref.Kind == config.Mon && m.RookDir != "" && m.Dir != "" {
				return m.Run(args[0])
			}
			if e.ID, err = strconv.Atoi(m.Ref.ID); err != nil || m.Ref.Kind != config.OSD || e.UUID == "" || e.FSID == "" || m.Dir == "" {
				return fault.New(fault.Invalid, "set --dir, and name a monitor with --rook-dir, or an OSD with --uuid and --fsid")
			}
			e.Paths, e.Disks = config.Paths{Dir: m.Dir}, disk.NewScanner(disk.Config{Asked: devices})
			return e.Run(cmd.Context(), args[0])
		},
	}
	cmd.Flags().StringVar(&m.RookDir, "rook-dir", "", "Rook's directory of the monitor, which has the store as its subdirectory data")
	cmd.Flags().StringVar(&m.Dir, "dir", "", "Holdfast's directory of the cluster on this node")
	cmd.Flags().IntVar(&m.Owner, "owner", 0, "for take: ID of the user and the group that own the monitor's copy")
	cmd.Flags().StringVar(&e.UUID, "uuid", "", "UUID of the OSD")
	cmd.Flags().StringVar(&e.FSID, "fsid", "", "for an OSD: ID of the cluster")
	cmd.Flags().StringArrayVar(&devices, "device", nil, "for an OSD: loop device that counts as a disk")
	return cmd
}

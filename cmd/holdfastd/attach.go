package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/csi/attach/attachd"
	"github.com/holdfast-storage/holdfast/pkg/base/logging"
)

func attachCommand() *cobra.Command {
	var cfg attachd.Config
	cmd := &cobra.Command{
		Use:   "attach",
		Short: "Run the userspace Ceph clients for volumes that are not attached through the kernel",
		Long: "This process starts qemu-storage-daemon and ceph-fuse for the node service (`holdfastd csi --attach-socket`). Those programs " +
			"keep running when this process exits, and are managed again when it restarts, so no mount is lost.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			format, _ := cmd.Flags().GetString("log-format")
			level, _ := cmd.Flags().GetString("log-level")
			log, err := logging.NewLogger(os.Stderr, format, level)
			if err != nil {
				return err
			}
			cfg.Log = log.With(logging.KeyDaemon, "attach")
			return attachd.Run(cmd.Context(), cfg)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&cfg.Socket, "socket", "/run/holdfast/attach.sock", "unix socket for the node service; only root can open it")
	flags.StringVar(&cfg.StateDir, "state-dir", "/run/holdfast/attach",
		"directory for the state files of attached volumes; its path may be at most 80 bytes long")
	flags.DurationVar(&cfg.OpTimeout, "op-timeout", 0,
		"timeout after which a Ceph operation fails with an I/O error, which shuts a file system down (default: wait for the cluster)")
	return cmd
}

package main

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-storage/holdfast/pkg/obs"
	"github.com/holdfast-storage/holdfast/pkg/standalone"
)

func sharesCommand() *cobra.Command {
	var socket string
	cmd := &cobra.Command{
		Use: "shares", Short: "Run Samba and NFS-Ganesha for the shares of a cluster",
		Long: "The supervisor starts this process on the machine that serves the shares of `holdfast share add`, and configures it through " +
			"the socket.",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			format, _ := cmd.Flags().GetString("log-format")
			level, _ := cmd.Flags().GetString("log-level")
			log, err := obs.NewLogger(os.Stderr, format, level)
			if err != nil {
				return err
			}
			return standalone.ServeShares(cmd.Context(), socket, log)
		},
	}
	cmd.Flags().StringVar(&socket, "socket", "/run/holdfast/shares.sock", "unix socket for the supervisor; only root can open it")
	return cmd
}
